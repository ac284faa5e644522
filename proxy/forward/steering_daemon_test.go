package forward_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestTheOperatorSeesAFailingServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2))
		bound := r.Bound()
		r.Servers[bound].Handle(testdaemon.Secrets, noKey)
		r.Servers[1-bound].Handle(testdaemon.Secrets, fakeapi.Text(http.StatusOK, "{}"))
		for range 6 {
			if got := r.Do("GET", testdaemon.Secrets, ""); got.Code != http.StatusOK {
				t.Fatalf("got %+v", got)
			}
		}
		s := r.State(bound)
		if f := s.Failing; s.State != "READY" || f == nil || f.Code != 500 || f.Kind != "list secrets" {
			t.Errorf("the server is %s, with the mark %+v", s.State, f)
		}
		upstream := `upstream="` + s.ID + `"}`
		r.AwaitMetric(`kuberelay_upstream_failing{cluster="test",`+upstream, "1")
		r.AwaitMetric(`kuberelay_client_moves_total{cluster="test",`+upstream, "1")
		r.AwaitMetric(`kuberelay_breaker_transitions_total{cluster="test",state="open",`+upstream, "1")
		r.AwaitMetric(`kuberelay_retries_total{cluster="test",reason="server_error"}`, "5")
		for _, message := range []string{"client moves", "fails requests"} {
			r.Await("one line with the error: "+message, func() bool {
				lines := r.Logs.FilterMessageSnippet(message).All()
				return len(lines) == 1 && strings.Contains(lines[0].ContextMap()["error"].(string), "no matching key")
			})
		}
	})
}

func TestAnExecThatFailsAfterIts101Steers(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		frame := func(channel, payload string) string { return "\x82" + string(rune(1+len(payload))) + channel + payload }
		status := func(text string) string {
			return `{"metadata":{},"status":"Failure","message":"Internal error occurred: ` + text + `"}`
		}
		unreachable, noCommand := frame("\x03", status("error sending request: refused")), frame("\x03", status("error executing command in container"))
		success := frame("\x03", `{"metadata":{},"status":"Success"}`)
		for _, c := range []struct {
			first, other  string
			steers, moves bool
		}{
			{unreachable, success, true, true},
			{frame("\x03", status("unable to upgrade connection: Unauthorized")), success, true, true},
			{frame("\x03", status("unable to upgrade connection: Forbidden (user=a)")), success, true, true},
			{unreachable, noCommand, true, false},
			{unreachable, strings.Repeat(frame("\x01", "output"), 1000) + noCommand, true, false},
			{noCommand, success, false, false},
			{frame("\x03", status("unable to upgrade connection: container not found")), success, false, false},
			{frame("\x01", status("error sending request: refused")), success, false, false},
			{frame("\x01", "\x03{ error sending request"), success, false, false},
		} {
			r := testdaemon.Start(t, testdaemon.Servers(t, 2),
				testdaemon.EditListener(func(l *config.Listener) { l.Filter.RejectPaths = nil }))
			bound := r.Bound()
			r.Servers[bound].Handle(testdaemon.PodExec, fakeapi.Upgrade(c.first))
			r.Servers[1-bound].Handle(testdaemon.PodExec, fakeapi.Upgrade(c.other))
			for _, want := range []string{c.first, map[bool]string{true: c.other, false: c.first}[c.steers]} {
				w := r.Dial(t)
				w.Send(testdaemon.Lines("GET " + testdaemon.PodExec + " HTTP/1.1\nHost: localhost" + testdaemon.WebSocket))
				if got := w.Receive("GET"); got.Code != http.StatusSwitchingProtocols {
					t.Fatalf("got %d %s", got.Code, got.Body)
				}
				w.Expect(want)
				w.Conn.Close()
				r.Await("the tunnel's end", func() bool { return r.Daemon.Status().InFlight.Upgrades == 0 })
			}
			if moved := r.Bound() != bound; moved != c.moves {
				t.Errorf("after %q and %.200q, the client has moved: %t", c.first, c.other, moved)
			}
		}
	})
}

func TestRescuedWatchesAreSharedAndResumed(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2))
		a, bound := testdaemon.NewAudience(r), r.Bound()
		r.Servers[bound].Handle("GET "+testdaemon.Pods, noKey)
		for range 3 {
			if resp := a.Join(); resp.StatusCode != http.StatusOK {
				t.Fatalf("got %d", resp.StatusCode)
			}
		}
		r.Servers[bound].Await("GET "+testdaemon.Pods, 1)
		a.WantEvent(a.History.Happen("ADDED", "a"))
		r.Servers[1-bound].CutConnections()
		a.WantEvent(a.History.Happen("ADDED", "b"))
	})
}

func TestErrorsBehindAHostAreNotCompared(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.Hosts = new(hosts.Upstreams)
		c.Hosts.Accepted(upstreamID('a'), time.Now(), true)
		c.fail("a", noKey)
		c.want("ann", getSecret, "a500 a500")
	})
}

func TestRetryWritesRepeatsAWriteWhoseWebhookWasNotCalled(t *testing.T) {
	t.Parallel()
	const named, generated = `{"metadata":{"name":"a"}}`, `{"metadata":{"generateName":"a"}}`
	created := fakeapi.Text(http.StatusCreated, "{}")
	denial := internalError(`admission webhook "a" denied the request: Internal error occurred: failed calling webhook "b"`)
	for name, c := range map[string]struct {
		off         bool
		maxAttempts int
		body        string
		first, rest http.Handler
		code, sent  int
	}{
		"it succeeds":           {false, 3, named, noWebhook, created, 201, 2},
		"its refusal is final":  {false, 3, named, noWebhook, fakeapi.Text(409, "exists"), 409, 2},
		"up to maxAttempts":     {false, 2, named, noWebhook, noWebhook, 500, 2},
		"its loss is reported":  {false, 3, named, noWebhook, fakeapi.Hangup(), 502, 2},
		"without the flag":      {true, 3, named, noWebhook, created, 500, 1},
		"without retries":       {false, 1, named, noWebhook, created, 500, 1},
		"an uncovered write":    {false, 3, generated, noWebhook, created, 500, 1},
		"a webhook's own words": {false, 3, named, denial, created, 500, 1},
		"a conversion webhook":  {false, 3, named, internalError("conversion webhook for Widget failed"), created, 500, 1},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, testdaemon.Servers(t, 3), func(cfg *config.Configuration) {
				cfg.Listeners[0].RetryWrites, cfg.Clusters[0].Balancer.Retry.MaxAttempts = new(!c.off), c.maxAttempts
			})
			first := r.Servers[r.Bound()]
			r.Handle(testdaemon.Pods, c.rest)
			first.Handle(testdaemon.Pods, c.first)
			got := r.Do("POST", testdaemon.Pods, c.body)
			if sent := r.Received("POST " + testdaemon.Pods); got.Code != c.code || sent != c.sent || len(first.Requests(testdaemon.Pods)) != 1 {
				t.Errorf("got %+v after %d attempts, want %d after %d, each at another server", got, sent, c.code, c.sent)
			}
			if got.Code == http.StatusCreated && !strings.Contains(got.Header.Get("Warning"), "could not call a webhook") {
				t.Errorf("the warning is %q", got.Header.Get("Warning"))
			}
		})
	}
}
