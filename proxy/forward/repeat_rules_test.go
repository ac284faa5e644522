package forward

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

const (
	podPath     = "/api/v1/namespaces/a/pods/p"
	servicePath = "/api/v1/namespaces/a/services/s/proxy/pay"
	// webhookFailure is the API server's response to a write for which it cannot call a webhook.
	webhookFailure = `{"kind":"Status","message":"Internal error occurred: failed calling webhook \"w\""}`
)

func TestARequestIsSentAgainOnlyIfThatIsHarmless(t *testing.T) {
	const aggregated = "/apis/example.org/v1/namespaces/a/things/t"
	var (
		shuttingDown = responds(503, "apiserver is shutting down", "Connection: close")
		notKept      = strings.Repeat("x", PayloadSize+1)
	)
	for name, test := range map[string]struct {
		line, body     string
		first          serverReaction
		arrivals, code int
	}{
		"a lost read is":                    {"GET " + podPath, "", closesConnection, 2, 200},
		"a lost write is not":               {"PUT " + podPath, "{}", closesConnection, 1, 502},
		"a lost dry run is":                 {"PUT " + podPath + "?dryRun=All", "{}", closesConnection, 2, 200},
		"so is that of a DELETE":            {"DELETE " + podPath + "?dryRun=All", "", closesConnection, 2, 200},
		"unless a body overrides its query": {"DELETE " + podPath + "?dryRun=All", "{}", closesConnection, 1, 502},
		"or an aggregated API may serve it": {"PUT " + aggregated + "?dryRun=All", "{}", closesConnection, 1, 502},

		"a write that was not processed is": {"PUT " + podPath, "{}", shuttingDown, 2, 200},
		"unless its body was not kept":      {"PUT " + podPath, notKept, shuttingDown, 1, 503},
		"a service cannot claim to be a host that has processed nothing": {
			"POST " + servicePath, "{}", responds(503, "", hosts.OwnAnswerHeader+": true"), 1, 503,
		},

		"a read is after a server error": {"GET " + podPath, "", responds(500, ""), 2, 200},
		"a write is not":                 {"PUT " + podPath, "{}", responds(500, webhookFailure), 1, 500},

		"a write is after its credential was refused": {"PUT " + podPath, "{}", responds(401, ""), 2, 200},
		"but not after a 401 that follows authentication": {
			"PUT " + podPath, "{}", responds(401, "", flowSchemaHeader+": uid"), 1, 401,
		},
	} {
		withScriptedCluster(t, name, 2, func(t *testing.T, c *scriptedCluster) {
			c.rules.newer = renewedLease
			config := c.Pool.Config()
			config.Retry.MaxBodyBytes = PayloadSize
			c.Pool.Configure(config)
			r := c.request(test.line, test.body)
			if got := c.serve(r, test.first); len(got) != test.arrivals || r.Result.Code != test.code {
				t.Errorf("sent %d times with the result %d, want %d and %d", len(got), r.Result.Code, test.arrivals, test.code)
			}
		})
	}
}

func TestALateRequestIsSentAgainOnlyIfItIsARead(t *testing.T) {
	for name, test := range map[string]struct {
		line              string
		servers, arrivals int
	}{
		"a read is hedged":                          {"GET " + podPath, 2, 2},
		"a write is not hedged":                     {"DELETE " + podPath, 2, 1},
		"a GET of a service is not hedged":          {"GET " + servicePath, 2, 1},
		"a read gets a new connection":              {"GET " + podPath, 1, 2},
		"a GET of a service gets no new connection": {"GET " + servicePath, 1, 1},
		// Over HTTP/1.1, a real write would begin on a new connection, and so never need another.
		"a DELETE gets no new connection, even as a dry run": {"DELETE " + podPath + "?dryRun=All", 1, 1},
	} {
		withScriptedCluster(t, name, test.servers, func(t *testing.T, c *scriptedCluster) {
			c.hedgeReads()
			c.serve(c.request("GET /api", "")) // only a connection that is reused may be dead
			if got := c.serve(c.request(test.line, ""), respondsLate); len(got) != test.arrivals {
				t.Errorf("sent %d times, want %d", len(got), test.arrivals)
			}
		})
	}
}

func TestOnlyASafeRequestMayLeaveAnUnresponsiveServer(t *testing.T) {
	withScriptedCluster(t, "by method", 1, func(t *testing.T, c *scriptedCluster) {
		for method, want := range map[string]bool{http.MethodGet: true, http.MethodDelete: false} {
			s := retryState{Request: c.request(method+" "+podPath, "")}
			if got := s.mayAbandon(); got != want {
				t.Errorf("%s may leave: %t", method, got)
			}
		}
	})
}

// Clients take a 503 to mean that nothing was processed.
func TestARequestThatMayHaveBeenProcessedGets502IfNoServerIsLeft(t *testing.T) {
	withScriptedCluster(t, "a lost read", 1, func(t *testing.T, c *scriptedCluster) {
		c.owner.Explained = &upstream.Outage{Retry: true}
		c.owner.OnRetried = func() { c.Pool.Set(nil) }
		r := c.request("GET "+podPath, "")
		if got := c.serve(r, closesConnection); len(got) != 1 || r.Result.Code != http.StatusBadGateway {
			t.Errorf("sent %d times with the result %d, want once and 502", len(got), r.Result.Code)
		}
	})
}

func TestTheDryRunThatJudgesALostWriteIsSentOnce(t *testing.T) {
	withScriptedCluster(t, "both are lost", 2, func(t *testing.T, c *scriptedCluster) {
		c.listener.AfterWrite = func(w *Write) {
			if w.BeginRetry() {
				w.ReadBack(c.request("PUT "+podPath+"?dryRun=All", "{}"))
			}
		}
		if got := c.serve(c.request("PUT "+podPath, "{}"), closesConnection, closesConnection); len(got) != 2 {
			t.Errorf("%d requests have arrived, want the write and one dry run", len(got))
		}
	})
}
