package forward_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/steering"
)

func TestAMarkNamesTheKindAndExpires(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.fail("a", internalError("broken"))
		c.want("ann", listWidgets, fiveRescues)
		want := steering.Failing{
			Kind: steering.Kind{Verb: "list", Group: "example.com", Version: "v1", Resource: "widgets"},
			Code: 500, Message: "broken",
			Until: time.Now().Add(10 * time.Minute),
		}
		<-time.After(10*time.Minute - time.Second)
		if got, _ := c.Cluster.Steering.FailingAt(upstreamID('a')); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		<-time.After(time.Second)
		c.wantNamed("", "")
	})
}

func TestNoServerIsMarkedForTenMinutesAfterAnotherHasFailedTheKind(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.fail("a", noKey)
		c.want("ann", listWidgets, fiveRescues)
		c.wantNamed("a", "")
		c.fail("b", noKey)
		c.want("bob", listWidgets, "ab500")
		c.wantNamed("", "")
		c.fail("b", nil)
		<-time.After(10*time.Minute - time.Second)
		c.want("carol", listWidgets, fiveRescues)
		c.wantNamed("", "")
		<-time.After(time.Second)
		c.want("dave", listWidgets, fiveRescues)
		c.wantNamed("a", "")
	})
}

// The breaker moves all clients before one of them has five rescues of one kind.
func TestRescuesThatOpenTheBreakerMarkTheServer(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.fail("a", noKey)
		for _, resource := range []string{"pods", "services", "secrets", "nodes", "events"} {
			c.wantNamed("", "")
			c.want("reader of "+resource, "GET /api/v1/"+resource, "ab200")
		}
		c.wantNamed("a", "a")
	})
	compare(t, "ab", func(t *testing.T, c *compared) { // but not fewer than five
		c.configure(func(c *balancer.Config) { c.Breaker.ConsecutiveFailures = 1 })
		c.fail("a", noKey)
		c.want("ann", getSecret, "ab200")
		c.wantNamed("", "a")
	})
}

func TestThreeMovesMarkAServerOnlyIfTheyAreAtDifferentTimes(t *testing.T) {
	each := func(c *compared, namespace, results string) {
		for _, client := range []string{"ann", "bob", "carol"} {
			c.wantNamed("", "")
			c.want(client, "POST /api/v1/namespaces/"+cmp.Or(namespace, client)+"/pods", results)
			<-time.After(time.Second)
		}
	}
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.fail("a", noWebhook)
		each(c, "web", "a500 b200")
		c.wantNamed("a", "")
	})
	compare(t, "ab", func(t *testing.T, c *compared) { // each may have had its own outage
		c.fail("a", noWebhook)
		each(c, "", "a500 b200")
		c.wantNamed("", "")
	})
	compare(t, "ab", func(t *testing.T, c *compared) { // a webhook is being installed
		c.fail("ab", noWebhook)
		each(c, "web", "a500")
		c.fail("ab", nil)
		each(c, "web", "b200")
		c.wantNamed("", "")
	})
}
