package enforce_test

import (
	"bufio"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

var getPods = testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost")

func TestAChangeOfTheAuthoritiesEndsOnlyWhatNoLongerVerifies(t *testing.T) {
	t.Parallel()
	r, successor := testdaemon.StartShared(t, 1), pki.NewAuthority("successor")
	history := fakeapi.NewHistory(t)
	history.Serve(r.Servers[0], testdaemon.Pods)
	trust := func(file, authorities string) {
		path := r.File(file, authorities)
		r.Reload(func(cfg *config.Configuration) { cfg.Listeners[1].TLS.ClientCAFile = path })
	}
	goesOn := func(watch *bufio.Reader, pod string) {
		t.Helper()
		history.Happen("ADDED", pod)
		if event, err := watch.ReadString('\n'); !strings.Contains(event, pod) {
			t.Fatalf("got %q, %v; want the event of %s", event, err, pod)
		}
	}
	_, response := r.WatchWith(r.Certificate("alice"))
	old := bufio.NewReader(response.Body)

	trust("both.crt", string(r.CA.PEM)+string(successor.PEM))
	goesOn(old, "after-an-addition")
	_, response = r.WatchWith(successor.Issue("alice").TLS())
	next := bufio.NewReader(response.Body)
	if _, err := next.ReadString('\n'); err != nil { // the pod that exists
		t.Fatal(err)
	}

	trust("successor.crt", string(successor.PEM))
	goesOn(next, "after-a-removal")
	if rest, err := io.ReadAll(old); err != nil || strings.Contains(string(rest), "after-a-removal") {
		t.Errorf("under the removed authority: %s, %v", rest, err)
	}
}

func TestAConnectionOutlivesAnAdditionToTheAuthorities(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	w := r.Connect("tls", r.Certificate("alice"))
	for range 2 {
		w.Send(getPods)
		if got := w.Receive("GET"); got.Code != 200 {
			t.Fatalf("%d %s, want 200", got.Code, got.Body)
		}
		both := r.File("both.crt", string(r.CA.PEM)+string(pki.NewAuthority("another").PEM))
		r.Reload(func(cfg *config.Configuration) { cfg.Listeners[1].TLS.ClientCAFile = both })
	}
}

func TestABadCertificateGetsAnAnswerThatSaysWhatToDo(t *testing.T) {
	t.Parallel()
	ca, now := pki.NewAuthority("ca"), time.Now()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Listeners[1].TLS.ClientCAFile = r.File("ca.crt", string(ca.PEM))
	})
	for want, certificate := range map[string]*pki.Pair{
		"has expired, at " + now.Add(-time.Hour).UTC().Format(time.RFC3339) + "; ask an administrator": ca.Issue("alice", pki.Until(now.Add(-time.Hour))),
		"is not valid yet; check the clocks":    ca.Issue("alice", pki.From(now.Add(time.Hour))),
		"was not issued by this listener's CA,": pki.NewAuthority("ca").Issue("alice"),
	} {
		w := r.Connect("tls", certificate.TLS())
		w.Send(getPods)
		if got := w.Receive("GET"); got.Code != 401 || !strings.Contains(got.Body, want) {
			t.Errorf("%d %s, want 401 and %q", got.Code, got.Body, want)
		}
	}
	if n := r.Received("GET " + testdaemon.Pods); n != 0 {
		t.Errorf("%d requests reached the API server", n)
	}
}
