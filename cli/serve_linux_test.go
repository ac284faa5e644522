package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/port"
)

func TestStandardOutputHasOnlyAuditEvents(t *testing.T) {
	t.Parallel()
	file, address := filepath.Join(t.TempDir(), "config.yaml"), port.Reserve(t)
	text := fmt.Sprintf(`{apiVersion: kuberelay/v1alpha1, kind: Configuration, audit: {file: "-"}, clusters: [{name: prod, kubeconfig: {path: %q}}],
listeners: [{name: local, address: %q, mode: shared, cluster: prod, identify: [bearer]}]}`, fakeapi.New(t, fakeapi.Options{}).Kubeconfig("secret"), address)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	daemon, events, log := programCommand(t, "kuberelay", "serve", "--config="+file), &watched{}, &watched{}
	daemon.Stdout, daemon.Stderr = events, log
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	defer daemon.Wait()
	defer daemon.Process.Kill()
	log.await(t, "Serving local")

	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/api", nil)
	r.Header.Set("X-Forwarded-For", strings.Repeat("203.0.113.99, ", 999)+"192.0.2.7")
	r.Close = true
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	events.await(t, "192.0.2.7\"")
	record, request, _ := strings.Cut(events.String(), "\n")
	if !json.Valid([]byte(record)) || !strings.Contains(record, `"cause":"start"`) {
		t.Errorf("the first line is not the record of access: %s", record)
	}
	var event struct {
		SourceIPs   []string
		Annotations map[string]string
	}
	err = json.Unmarshal([]byte(request), &event)
	forwarded := event.Annotations["kuberelay/unverified-forwarded-for"]
	if err != nil || strings.Join(event.SourceIPs, " ") != "127.0.0.1" || !strings.HasPrefix(forwarded, "[cut]") || !strings.HasSuffix(forwarded, "192.0.2.7") {
		t.Errorf("%v; want one event from 127.0.0.1 with the last forwarded addresses:\n%s", err, events)
	}
}
