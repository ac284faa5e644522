package daemon_test

import (
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	protocol "github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

const removalGrace = 20 * time.Second

// removable is the host a, which has every kind of listener, with its peer b.
type removable struct {
	*testdaemon.Shared
	peer *testdaemon.Shared
}

func withRemovable(t *testing.T, test func(*testing.T, removable)) {
	t.Helper()
	withHosts(t, func(t *testing.T, h *simulatedHosts) {
		a := h.start("a", func(_ *testdaemon.Shared, c *config.Configuration) {
			c.Grace = removalGrace
			c.Listeners = append(c.Listeners, singleListener("single"))
			for _, mode := range []config.Mode{config.Passthrough, config.Connect} {
				l := config.DefaultListener(string(mode), "127.0.0.1:0", "test")
				l.Mode, l.Filter = mode, filter.Config{}
				c.Listeners = append(c.Listeners, l)
			}
		})
		a.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
		a.Handle("GET "+testdaemon.Pods, testdaemon.StaysOpen("application/json", ""))
		test(t, removable{a, h.start("b")})
	})
}

// remove has the peer remove the host, or undo that. It returns when the host has heard of it.
func (r removable) remove(on bool) {
	r.T.Helper()
	if _, err := daemon.Operations(r.peer.Daemon).RemoveHost(r.T.Context(), "a", on); err != nil {
		r.T.Fatal(err)
	}
	time.Sleep(2 * gossipDelay) // no command waits for a removed host
}

// send sends a request, such as "GET /api", with alice's token and further header lines.
func (r removable) send(listener, request, headers string) testdaemon.WireReply {
	r.T.Helper()
	w := r.Connect(listener)
	defer w.Conn.Close()
	w.Send(testdaemon.Lines(request + " HTTP/1.1\nHost: localhost" + headers + testdaemon.Bearer(testdaemon.AliceToken)))
	return w.Receive(http.MethodGet)
}

// passThrough opens a connection to the API server through the passthrough listener.
func (r removable) passThrough() (*tls.Conn, error) {
	raw := testnet.Dial(r.T, r.Daemon.Addr("passthrough").String())
	c := tls.Client(raw, &tls.Config{RootCAs: r.Servers[0].CA.Pool(), ServerName: "kubernetes"})
	return c, c.Handshake()
}

func TestARemovedHostServesNobody(t *testing.T) {
	withRemovable(t, func(t *testing.T, a removable) {
		const asProbe = "\nAccept: " + protocol.Accept
		a.remove(true)
		refused := []struct{ listener, request, headers string }{
			{"tls", "GET /api", ""},
			{"proxy", "DELETE " + testdaemon.Secrets, ""},
			{"proxy", "DELETE " + testdaemon.Secrets, asProbe},
			{"single", "DELETE " + testdaemon.Secrets, ""},
			{"proxy", "POST " + accesscontrol.CredentialPath, ""},
			{"tls", "POST " + accesscontrol.GrantsPath, ""},
			{"tls", "POST " + accesscontrol.ApprovalsPath, ""},
			{"tls", "GET " + protocol.LoginPath, ""},
			{"tls", "GET " + protocol.ClustersPath, ""},
			{"tls", "GET " + protocol.GroupsPath, asProbe},
		}
		for _, c := range refused {
			got := a.send(c.listener, c.request, c.headers)
			marked := got.Header.Get(protocol.OwnAnswerHeader) != ""
			if got.Code != http.StatusServiceUnavailable || !marked || !strings.Contains(got.Body, "was removed") {
				t.Errorf("%s at %s: %d %v %s", c.request, c.listener, got.Code, got.Header, got.Body)
			}
		}
		if n := a.Metric(`kuberelay_denied_total{reason="host_removed"}`); n != len(refused) {
			t.Errorf("%d refusals are counted, want %d", n, len(refused))
		}
		if got := a.send("tls", "GET "+accesscontrol.GrantsPath, asProbe); protocol.ParseReport([]byte(got.Body)) == nil {
			t.Errorf("a probe has reached the endpoint at its path: %d %s", got.Code, got.Body)
		}
		if _, err := a.passThrough(); err == nil {
			t.Error("a connection is passed through")
		}
		w := a.Connect("connect")
		w.Send(testdaemon.Lines("CONNECT " + a.Servers[0].Addr + " HTTP/1.1"))
		if got := w.Receive(http.MethodGet); got.Code != http.StatusServiceUnavailable {
			t.Errorf("CONNECT: %d", got.Code)
		}

		a.remove(false)
		wantCode(a.Shared, http.StatusOK, testdaemon.AliceToken, "/api")
		if _, err := a.passThrough(); err != nil {
			t.Errorf("after the removal was undone: %v", err)
		}
	})
}

func TestARemovedHostSaysSoAndNamesTheOthers(t *testing.T) {
	withRemovable(t, func(t *testing.T, a removable) {
		time.Sleep(time.Minute) // it is no longer starting
		a.remove(true)
		report := protocol.ParseReport([]byte(askHost(a.Shared, "/readyz")))
		if report == nil || report.Problem != "removed" || len(report.Removed) != 1 || len(report.Hosts) != 1 || report.Hosts[0].Name != "b" {
			t.Errorf("the report is %+v", report)
		}
		if got := a.send("tls", "GET "+protocol.Path, ""); got.Code != http.StatusOK || !strings.Contains(got.Body, `"b"`) {
			t.Errorf("the list of hosts: %d %s", got.Code, got.Body)
		}
		if s := a.Daemon.Status(); !strings.Contains(s.Clusters[0].Outage, "was removed") || !strings.Contains(s.Summary, "failing") {
			t.Errorf("the outage is %q, and the summary %q", s.Clusters[0].Outage, s.Summary)
		}
	})
}

func TestARemovedHostEndsOpenRequestsAfterTheGracePeriod(t *testing.T) {
	withRemovable(t, func(t *testing.T, a removable) {
		streams, anonymous := a.Open(testdaemon.AliceToken), a.AnonymousTunnel("single")
		passed, err := a.passThrough()
		if err != nil {
			t.Fatal(err)
		}
		watch := "GET " + testdaemon.Pods + "?watch=1 HTTP/1.1\nHost: kubernetes" + testdaemon.Bearer(testdaemon.BrokerToken)
		if _, err := io.WriteString(passed, testdaemon.Lines(watch)); err != nil {
			t.Fatal(err)
		}
		wantOpen := func(when string, want int) {
			t.Helper()
			if got := daemon.InFlight(a.Daemon); got != want {
				t.Fatalf("%s, %d requests are open, want %d", when, got, want)
			}
		}
		a.remove(true)
		time.Sleep(removalGrace / 2)
		a.remove(false)
		time.Sleep(removalGrace)
		wantOpen("after a removal that was undone", 4)

		a.remove(true)
		time.Sleep(removalGrace - 3*time.Second)
		wantOpen("within the grace period", 4)
		time.Sleep(6 * time.Second)
		wantOpen("after the grace period", 0)
		streams.WantEnd()
		if rest := anonymous.Rest(); !strings.Contains(rest, "was removed") {
			t.Errorf("the tunnel has ended with %q", rest)
		}
		a.AwaitCut("host_removed", map[string]int{"alice": 2})
	})
}
