package cli

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// teamHost is a host that init or join has set up, at a loopback address of its own.
type teamHost struct {
	issuingHost
	address string
}

// loopbackNetwork returns the first three numbers of loopback addresses that no other test uses.
func loopbackNetwork(t *testing.T) string {
	network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250))
	testenv.NeedAddress(t, network+"1")
	return network
}

func newTeamHosts(t *testing.T) (first, second teamHost, issuer *fakeissuer.Issuer) {
	network, issuer := loopbackNetwork(t), fakeissuer.Start(t)
	first, second = teamHost{issuingHost{t, t.TempDir()}, network + "1"}, teamHost{issuingHost{t, t.TempDir()}, network + "2"}
	write(t, first.path("login.crt"), string(issuer.Authority()))
	expectRun(t, 0, "state.json, which has the revocations", "init", emptyCluster(t, "prod"), "--dir="+first.dir, "--host="+first.address, "--users=alice",
		"--issuer="+issuer.URL, "--issuer-certificate-authority="+first.path("login.crt"), "--client-id=kuberelay", "--groups=engineering,data")
	expectRun(t, 0, "", "join", "--dir="+second.dir, first.bundleFor(second))
	return first, second, issuer
}

func (h teamHost) path(name string) string { return filepath.Join(h.dir, name) }

func (h teamHost) bundleFor(other teamHost) string {
	write(h.t, h.path("bundle"), expectRun(h.t, 0, "", "hosts", "add", "--replace", other.address, "--config="+h.path("config.yaml")).stdout)
	return h.path("bundle")
}

func (h teamHost) start() (stop func()) {
	p, err := launch.Start(programCommand(h.t, "kuberelay", "serve", "--config="+h.path("config.yaml")))
	if err != nil {
		h.t.Fatal(err)
	}
	stop = func() { _ = p.Stop(time.Minute) }
	h.t.Cleanup(stop)
	h.awaitStatus("READY", true)
	return stop
}

// awaitStatus waits until the status matches a pattern, or until it no longer does.
func (h teamHost) awaitStatus(pattern string, want bool) {
	h.t.Helper()
	for deadline, tick := time.Now().Add(time.Minute), time.Tick(100*time.Millisecond); ; <-tick {
		r := run(h.t, "kuberelay", "status", "--config="+h.path("config.yaml"))
		if r.stdout != "" && regexp.MustCompile(pattern).MatchString(r.stdout) == want {
			return
		}
		if time.Now().After(deadline) {
			h.t.Fatalf("%+v, want %s: %t", r, pattern, want)
		}
	}
}

func (h teamHost) serves(token string) bool {
	client, err := rest.HTTPClientFor(&rest.Config{BearerToken: token, CAFile: h.path("authority.crt")})
	if err != nil {
		h.t.Fatal(err)
	}
	request, _ := http.NewRequestWithContext(h.t.Context(), http.MethodGet, "https://"+h.address+":8443/version", nil)
	request.Close = true
	answer, err := client.Do(request)
	if err != nil {
		h.t.Fatal(err)
	}
	defer answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}

func TestRevokeCoversAnotherSpelling(t *testing.T) {
	h, _, issuer := newTeamHosts(t)
	h.start()
	ann := issuer.IDToken(map[string]any{"email": "Ann@example.org", "email_verified": true, "groups": []string{"data"}})
	if !h.serves(ann) {
		t.Fatal("Ann is refused from the start")
	}
	h.expect(0, "", "reload")
	if text := h.expect(0, "is refused", "revoke ann@example.org"); h.serves(ann) || strings.Contains(text, "Nobody") {
		t.Errorf("Ann is served, or unknown: %s", text)
	}
	h.expect(0, "is refused", "revoke Ann@example.org")
	if h.expect(0, "has access again", "revoke ANN@example.org --lift"); !h.serves(ann) {
		t.Error("Ann is still refused")
	}
}

func TestReloadWarnsOfAnUnknownGroup(t *testing.T) {
	h, _, _ := newTeamHosts(t)
	h.start()
	write(t, h.path("config.yaml"), strings.Replace(read(t, h.path("config.yaml")), "\nclients:\n",
		"\nclients:\n- {name: staff, match: [{unixGroup: no-such-group}], people: {}}\n", 1))
	for _, command := range []string{"check", "reload"} {
		h.expect(0, `warning: client "staff" .* unixGroup "no-such-group"`, command)
	}
}

func TestALostStateIsReported(t *testing.T) {
	h, _, _ := newTeamHosts(t)
	h.issue("--client=alice")
	h.start()()
	h.expect(0, "^warning: cannot learn.*\nCLIENT", "certificates") // a first start has lost nothing
	os.Remove(h.path("state.json"))
	h.expect(0, "state.json is missing", "check")
	h.start()()
	h.start()
	h.awaitStatus("revocations may be lost: .*state.json.lost", true)
	h.expect(0, "started without its state file", "certificates")
	if r := run(t, "kuberelay", "doctor", "--config="+h.path("config.yaml")); !strings.Contains(r.stdout, "state.json.lost") {
		t.Errorf("doctor: %+v", r)
	}
	os.Remove(h.path("state.json.lost"))
	h.awaitStatus("revocations may be lost", false)
}

func TestHostsCompareAuthorities(t *testing.T) {
	first, second, _ := newTeamHosts(t)
	first.start()
	second.start()
	first.awaitStatus("alive .* same", true)
	first.expect(0, "", "renew --new-authority")
	second.awaitStatus("(?s)different configuration in authority: .* DIFFERS", true)
	if metrics := get(t, &http.Transport{DisableKeepAlives: true}, "http://"+second.address+":9801/metrics"); !strings.Contains(metrics, "drifted_peers 1\n") {
		t.Error("the metrics count no peer as drifted")
	}
	second.expect(0, "Renewed", "renew --new-authority "+first.bundleFor(second))
	second.awaitStatus("alive .* same", true)
}

func TestReplacingAndRemoving(t *testing.T) {
	h, _, _ := newTeamHosts(t)
	h.expect(0, "Added", "clusters add staging --grants-like=prod "+emptyCluster(t, "staging"))
	h.expect(2, "leave out --port", "clusters add staging --replace --port=1")
	h.expect(0, "(?s)Replaced .*hosts update.*kind: ClusterRole", "clusters add staging --replace "+emptyCluster(t, "rebuilt"))
	h.expect(1, "still needed by listeners", "clusters remove prod")
	write(t, h.path("config.yaml"), regexp.MustCompile(`(mode: shared),?\s+cluster: "prod"`).ReplaceAllString(read(t, h.path("config.yaml")), "$1"))
	h.expect(0, "(?s)deleted .*prod.token.*hosts update.*--kubeconfig=ADMIN delete", "clusters remove prod")
	h.expect(0, "ok, 1 cluster", "check")

	repository := issuingHost{t, t.TempDir()}
	write(t, filepath.Join(repository.dir, "config.yaml"), read(t, h.path("config.yaml")))
	os.RemoveAll(h.dir)
	repository.expect(1, "--file-only", "check")
	repository.expect(0, "ok, 1 cluster", "check --file-only")
}

func TestReviewingATeamsFileInARepository(t *testing.T) {
	h, _, _ := newTeamHosts(t)
	repository := issuingHost{t, t.TempDir()}
	old := filepath.Join(repository.dir, "old.yaml")
	write(t, old, read(t, h.path("config.yaml")))
	const carol = `- {name: carol, match: [{unixUser: carol}], fallThrough: true, grants: [{cluster: prod, credential: prod, policy: read-only, impersonate: {user: carol}}]}`
	write(t, filepath.Join(repository.dir, "config.yaml"), strings.Replace(read(t, old), "\nlisteners:", carol+"\nlisteners:", 1))
	os.RemoveAll(h.dir)

	got := repository.expect(0, `changes permissions:\n  carol: may now use cluster prod \(policy read-only\)\n$`, "check --file-only --against="+old)
	if strings.Contains(got, "warning") {
		t.Error(got)
	}
	repository.expect(0, "yes - (?s:.*)Client data/ann@example.org applies", "can-i --as=ann@example.org --as-group=data get pods")
	repository.expect(0, `\nalice .*\nengineering \(group\) .*\ndata \(group\) .*\ncarol `, "users list")
	repository.expect(0, "kind: ClusterRole", "rbac --impersonation=constrained --subject=User:a --probe-subject=User:a")
}
