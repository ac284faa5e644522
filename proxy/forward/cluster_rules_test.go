package forward

import (
	"errors"
	"testing"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// separateServers makes each server belong to a cluster of its own.
func (c *scriptedCluster) separateServers() {
	for _, u := range c.servers {
		u.Origin = u.ID
	}
}

func TestALostWriteIsRepeatedOnlyAtItsCluster(t *testing.T) {
	for name, test := range map[string]struct {
		otherCluster bool
		arrivals     int
	}{
		"the other server has the same cluster": {false, 2},
		"the other server has another cluster":  {true, 1},
	} {
		withScriptedCluster(t, name, 2, func(t *testing.T, c *scriptedCluster) {
			c.listener.AfterWrite = retryLostWrites
			if test.otherCluster {
				c.separateServers()
			}
			if got := c.serve(c.request("PUT "+podPath, "{}"), closesConnection); len(got) != test.arrivals {
				t.Errorf("sent %d times, want %d", len(got), test.arrivals)
			}
		})
	}
}

func TestAStreamIsReopenedOnlyAtItsCluster(t *testing.T) {
	for name, otherCluster := range map[string]bool{
		"the other server has the same cluster": false,
		"the other server has another cluster":  true,
	} {
		withScriptedCluster(t, name, 2, func(t *testing.T, c *scriptedCluster) {
			if otherCluster {
				c.separateServers()
			}
			source := NewSource(c.request("GET /api/v1/pods?watch=1", ""))
			defer source.Close()
			if f := source.Open("watch=1", nil); f != nil {
				t.Fatalf("cannot open the stream: %+v", f)
			}
			source.WriteHeader(true)
			source.Discard()
			f := source.Reopen("watch=1", source.Upstream())
			refused := f != nil && errors.Is(f.Cause, ErrOtherCluster)
			if got := c.arrived(); refused != otherCluster || refused != (len(got) == 1) {
				t.Errorf("sent %d times, with the failure %+v", len(got), f)
			}
		})
	}
}

func TestAClusterThatAReloadHasReplacedGetsNoRetry(t *testing.T) {
	withScriptedCluster(t, "a lost read", 2, func(t *testing.T, c *scriptedCluster) {
		replaced := &flight.EndedError{Reason: flight.CloseReload, Message: "the cluster was replaced"}
		c.owner.OnRetried = func() { c.Retire(replaced) }
		r := c.request("GET "+podPath, "")
		if got := c.serve(r, closesConnection); len(got) != 1 || !errors.Is(r.Result.Err(), replaced) {
			t.Errorf("sent %d times, with the error %v", len(got), r.Result.Err())
		}
	})
}

func TestWhichRequestsNeedAConnectionThatIsVerifiedToLeadToTheCluster(t *testing.T) {
	for name, test := range map[string]struct {
		method          string
		afterLoss, want bool
	}{
		"a read does not":                      {"GET", false, false},
		"a write does":                         {"DELETE", false, true},
		"a read that judges a lost write does": {"GET", true, true},
	} {
		withScriptedCluster(t, name, 1, func(t *testing.T, c *scriptedCluster) {
			r := c.request(test.method+" "+podPath, "")
			if test.afterLoss {
				r.lostWrite = new(lostWrite)
			}
			c.serve(r)
			if got := c.verified.Load(); got != test.want || r.Result.Code != 200 {
				t.Errorf("verified: %t, with the result %d", got, r.Result.Code)
			}
		})
	}
}
