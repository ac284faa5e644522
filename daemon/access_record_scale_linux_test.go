//go:build slow && !race

package daemon_test

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestNoLineIsLongWithTenThousandClients(t *testing.T) {
	r := testdaemon.StartShared(t, 1)
	r.Reload(func(cfg *config.Configuration) {
		for i := range 10_000 {
			name := fmt.Sprint("client-", i)
			cfg.Policies = append(cfg.Policies, policy.Config{Name: name, Rules: cfg.Policies[0].Rules})
			cfg.Clients = append(cfg.Clients, config.Client{
				Name: name, Match: []identify.Match{testdaemon.TokenMatch(name)},
				Grants: []config.Grant{{Cluster: "test", Credential: "broker", Policy: name}},
			})
		}
	})
	r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Annotations["kuberelay/client"] == "client-9999" })
	reload := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Verb == "reload" })
	var changes []string
	if err := json.Unmarshal([]byte(reload.Annotations["kuberelay/operation-changed"]), &changes); err != nil || changes[len(changes)-1] != "[cut]" {
		t.Errorf("the reload's changes: %v: %q", err, changes)
	}
	text, err := os.ReadFile(r.Path("audit"))
	if err != nil {
		t.Fatal(err)
	}
	longest := 0
	for line := range strings.Lines(string(text)) {
		longest = max(longest, len(line))
	}
	t.Logf("the longest line has %d bytes", longest)
	if longest >= 16<<10 {
		t.Error("container runtimes would split it")
	}
}
