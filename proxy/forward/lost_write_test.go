package forward_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

var retryWrites = testdaemon.EditListener(func(l *config.Listener) { l.RetryWrites = new(true) })

func TestOnlyALostResponseRepeatsAWrite(t *testing.T) {
	t.Parallel()
	fromHost := func(s localreply.Status) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.Write(w, r.Header.Get("Audit-Id")) })
	}
	unanswered := func(s localreply.Status) http.Handler {
		s.Unanswered = true
		return fromHost(s)
	}
	withoutHeader := func(s localreply.Status) http.Handler { // as a host of v0.15.0 responds
		w := httptest.NewRecorder()
		s.Write(w, "")
		return fakeapi.Text(w.Code, w.Body.String())
	}
	for name, test := range map[string]struct {
		first http.Handler
		code  int
		moves bool
	}{
		"a reset":              {fakeapi.RST(), 200, true},
		"a truncated response": {fakeapi.RSTMidBody(100_000, 50_000), 200, true},
		"a host's 502":         {unanswered(localreply.BadGateway("EOF")), 200, false},
		"an older host's 502":  {withoutHeader(localreply.BadGateway("a:443, response header (reused connection): EOF")), 200, false},
		"a host's 504":         {unanswered(localreply.Timeout("the server is DOWN")), 200, false},
		"an older host's 504":  {withoutHeader(localreply.Timeout("a:443, response header: the server is DOWN")), 200, false},
		"a host's revocation":  {fromHost(localreply.BadGateway("an operator has revoked the client")), 502, false},
		"a gateway's 502":      {fakeapi.Text(502, "bad gateway"), 502, false},
		"the server's own 504": {fakeapi.Timeout504(), 504, false},
		"a leader change":      {fakeapi.Text(500, "etcdserver: leader changed"), 500, false},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			const put = "PUT " + testdaemon.Pods + "/a"
			r := testdaemon.Start(t, testdaemon.Servers(t, 2), retryWrites)
			bound := r.Bound()
			r.Servers[bound].Handle(put, test.first, fakeapi.Text(200, "same"))
			r.Servers[1-bound].Handle(put, fakeapi.Text(200, "other"))
			if got := r.Do("PUT", testdaemon.Pods+"/a", "{}"); got.Code != test.code || (got.Body == "other") != test.moves {
				t.Errorf("got %d %.200q, want %d, from the other server: %t", got.Code, got.Body, test.code, test.moves)
			}
		})
	}
}

func TestTheOnlyAddressGetsTheRepeatOverANewConnection(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1), retryWrites)
		r.Do("GET", testdaemon.Pods+"?watch=true", "") // it waits for an HTTP/2 connection
		r.Handle("PUT "+testdaemon.Pods+"/a", fakeapi.ResetStreamMidBody(1), fakeapi.Text(200, "{}"))
		got, sent := r.Do("PUT", testdaemon.Pods+"/a", "{}"), r.Servers[0].Requests("PUT "+testdaemon.Pods+"/a")
		if got.Code != 200 || len(sent) != 2 || sent[1].Reused {
			t.Errorf("got %+v after %+v", got, sent)
		}
	})
}

func TestAStartingServersRefusalDoesNotUseUpTheRetry(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const unauthorized = `pods "a" is forbidden: User "ann" cannot update resource "pods"`
		for _, c := range []struct {
			message         string
			api, code, sent int
		}{{unauthorized, 403, 200, 3}, {unauthorized, 200, 502, 2}, {`pods "a" is forbidden: exceeded quota`, 403, 502, 2}} {
			r := testdaemon.Start(t, testdaemon.Servers(t, 1), retryWrites)
			r.Handle("/api", fakeapi.Text(c.api, "{}"))
			const put = "PUT " + testdaemon.Pods + "/a"
			r.Handle(put, fakeapi.Hangup(), fakeapi.Status(403, "Forbidden", c.message, 0), fakeapi.Text(200, "{}"))
			if got := r.Do("PUT", testdaemon.Pods+"/a", "{}"); got.Code != c.code || r.Received(put) != c.sent {
				t.Errorf("%+v: got %+v after %d attempts", c, got, r.Received(put))
			}
		}
	})
}
