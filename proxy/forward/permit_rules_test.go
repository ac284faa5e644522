package forward

import (
	"net/http"
	"testing"
)

// retryLostWrites repeats every lost write, as far as the retry loop allows it.
func retryLostWrites(w *Write) {
	if w.Lost() != nil && w.BeginRetry() {
		w.Repeat(nil)
	}
}

func TestNoFurtherAttemptFollowsARevocation(t *testing.T) {
	for name, test := range map[string]struct {
		method  string
		servers int
		first   serverReaction
		code    int // after the revocation
	}{
		"a retry":                        {"GET", 2, closesConnection, 401},
		"a retry with a new credential":  {"GET", 2, responds(401, ""), 401},
		"a rescue":                       {"GET", 2, responds(500, ""), 401},
		"a hedge":                        {"GET", 2, respondsLate, 200},
		"a repeat over a new connection": {"GET", 1, respondsLate, 200},
		// A 401 would say that the write had no effect.
		"the repeat of a lost write": {"DELETE", 2, closesConnection, 502},
	} {
		check := func(name string, first serverReaction, arrivals, code int) {
			withScriptedCluster(t, name, test.servers, func(t *testing.T, c *scriptedCluster) {
				c.hedgeReads()
				c.rules.newer = renewedLease
				c.listener.AfterWrite = retryLostWrites
				c.serve(c.request("GET /api", "")) // only a connection that is reused may be dead
				r := c.request(test.method+" "+podPath, "")
				if got := c.serve(r, first); len(got) != arrivals || r.Result.Code != code {
					t.Errorf("sent %d times with the result %d, want %d and %d", len(got), r.Result.Code, arrivals, code)
				}
			})
		}
		check(name+" is made without a revocation", test.first, 2, http.StatusOK)
		check(name+" is not made after one", afterRevocation(test.first), 1, test.code)
	}
}
