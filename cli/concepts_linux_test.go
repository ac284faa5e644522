package cli

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// conceptsExample writes the configuration of docs/concepts.md with other addresses and paths, and the files that
// it names. It returns the configuration's path.
func conceptsExample(t *testing.T) string {
	t.Helper()
	first := fakeapi.New(t, fakeapi.Options{})
	second := fakeapi.New(t, fakeapi.Options{CA: first.CA})
	for _, s := range []*fakeapi.Server{first, second} {
		s.Handle("POST /apis/authentication.k8s.io/v1/selfsubjectreviews", fakeapi.WhoAmI("kuberelay"))
		s.Handle("POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews", http.HandlerFunc(allowImpersonatingAlice))
	}
	dir := t.TempDir()
	ca := pki.NewAuthority("example")
	for name, pair := range map[string]*pki.Pair{"authority": ca, "tls": ca.Issue("host", pki.Server("127.0.0.1"))} {
		if _, _, err := pair.Write(dir, name); err != nil {
			t.Fatal(err)
		}
	}
	write(t, filepath.Join(dir, "prod.token"), "for-clients")
	write(t, filepath.Join(dir, "gossip.key"), runProcess(t, "gossip-key").stdout)

	_, example, _ := strings.Cut(read(t, "../docs/concepts.md"), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	example = strings.NewReplacer(
		"/etc/kuberelay/prod.kubeconfig", first.Kubeconfig("for-probes"),
		"/etc/kuberelay", dir, "/var/log/kuberelay", dir, "/var/lib/kuberelay", dir, "/run/kuberelay", dir,
		"10.0.0.12:6443", second.Addr, "10.1.0.1:8443", port.Reserve(t),
		"10.1.0.1:7946", "127.0.0.1:0", "10.1.0.2:7946", port.Reserve(t), "10.1.0.0/24", "127.0.0.1/32",
	).Replace(example)
	for _, ip := range regexp.MustCompile(`\d+(\.\d+){3}`).FindAllString(example, -1) {
		if ip != "127.0.0.1" {
			t.Fatalf("the example has the new address %s: replace it in this test", ip)
		}
	}
	file := filepath.Join(dir, "config.yaml")
	write(t, file, example)
	return file
}

func allowImpersonatingAlice(w http.ResponseWriter, r *http.Request) {
	review, _ := io.ReadAll(r.Body)
	w.WriteHeader(http.StatusCreated)
	fmt.Fprintf(w, `{"kind":"SelfSubjectAccessReview","status":{"allowed":%t}}`, strings.Contains(string(review), `"alice"`))
}

func TestTheExampleInConceptsCanBeOperated(t *testing.T) {
	t.Parallel()
	flag := "--config=" + conceptsExample(t)
	log := &watched{}
	daemon := programCommand(t, "kuberelay", "serve", flag)
	daemon.Stdout = log
	daemon.Stderr = log
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	defer daemon.Wait()
	defer daemon.Process.Kill()
	log.await(t, "Serving kubectl")

	testdaemon.Eventually(t, "a healthy status", func() bool {
		r := runProcess(t, "status", flag)
		if r.code == 1 {
			t.Fatalf("status: %+v", r)
		}
		return r.code == 0 && strings.Contains(r.stdout, "READY")
	})
	r := runProcess(t, "doctor", "--timeout=1m", flag)
	if r.code != 0 || !strings.Contains(r.stdout, "is in effect") {
		t.Errorf("doctor: %+v", r)
	}
	if r := runProcess(t, "revoke", "alice", flag); r.code != 0 {
		t.Errorf("revoke: %+v", r)
	}
	if r := runProcess(t, "status", flag); !strings.Contains(r.stdout, "until lifted") {
		t.Errorf("status after the revocation: %+v", r)
	}
}

func TestAMissingControlSocketComesWithAdvice(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	write(t, file, "admin: {}\n")
	for flag, want := range map[string]string{
		"--config=" + file:                   "and restart kuberelay",
		"--control-socket=" + file + ".sock": "admin.controlSocket",
	} {
		if r := run(t, "kuberelay", "status", flag); !strings.Contains(r.stderr, want) {
			t.Errorf("%s: %+v, want %q", flag, r, want)
		}
	}
}
