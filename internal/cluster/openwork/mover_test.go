package openwork

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/testread"
)

func TestStreamsLeaveAServerWithoutKMS(t *testing.T) {
	for _, check := range []string{"kms-providers", "kms-provider-0"} {
		withMover(t, check, func(c *fakeCluster) {
			began := time.Now()
			probeAt := func(d time.Duration, ids ...string) {
				c.pass(time.Until(began.Add(d)))
				for _, id := range ids {
					c.probe(id)
				}
				c.probe("a", check)
			}
			probeAt(0, "b")
			c.want()
			probeAt(9*time.Second, "b")
			c.want()
			probeAt(11 * time.Second) // b may have lost its KMS too
			c.want("probe b")
			probeAt(12*time.Second, "b")
			c.want("move watches a")
			probeAt(21*time.Second, "b")
			c.want("move watches a", "end a: the API server has lost its KMS plugin")
		})
	}
}

func TestAProbeThatHangsDoesNotEndAKMSFailure(t *testing.T) {
	for kind, want := range map[health.ResultKind][]string{health.Timeout: {"move watches a"}, health.Pass: nil} {
		withMover(t, kind.String(), func(c *fakeCluster) {
			c.probe("a", "kms-providers")
			c.mover.OnProbe(c.Server("a"), health.Result{Kind: kind})
			c.pass(steadyFor + time.Second)
			c.probe("b")
			c.probe("a", "kms-providers")
			c.want(want...)
		})
	}
}

func TestWhatLeavesAnUnresponsiveServer(t *testing.T) {
	for name, test := range map[string]struct {
		edit func(*fakeCluster)
		want []string
	}{
		"a probe is overdue":       {func(*fakeCluster) {}, []string{"abandon a", "move watches a"}},
		"the others are older":     {func(c *fakeCluster) { c.onlyOlder = true }, nil},
		"no other takes streams":   {func(c *fakeCluster) { c.otherTakesNothing = true }, []string{"abandon a"}},
		"only requests hang":       {func(c *fakeCluster) { c.probesPass = true }, []string{"abandon a", "check queue a", "move watches a"}},
		"requests wait in a queue": {func(c *fakeCluster) { c.probesPass, c.queues = true, true }, []string{"abandon a", "check queue a"}},
		"it has no streams":        {func(c *fakeCluster) { c.probesPass, c.idle = true, true }, []string{"abandon a"}},
	} {
		withMover(t, name, func(c *fakeCluster) {
			test.edit(c)
			c.mover.OnUnresponsive("a")
			c.want(test.want...)
			c.pass(testread.Interval)
		})
	}
}

func TestAQueueIsCheckedOnceInAnInterval(t *testing.T) {
	withMover(t, "", func(c *fakeCluster) {
		c.probesPass = true
		c.queues = true
		for range 2 {
			c.mover.OnUnresponsive("a")
			c.want("abandon a", "check queue a")
			c.mover.OnUnresponsive("a")
			c.want("abandon a")
			c.pass(testread.Interval)
		}
	})
}

func TestPassthroughConnectionsAreResetUnlessClientsWouldReturn(t *testing.T) {
	for name, test := range map[string]struct {
		state                   health.State
		onlyOlder, alone, reset bool
	}{
		"another server takes them":    {state: health.Suspect, reset: true},
		"none does":                    {state: health.Suspect, alone: true},
		"the others are older":         {state: health.Suspect, onlyOlder: true},
		"DEGRADED beside older others": {state: health.Degraded, onlyOlder: true, reset: true},
		"DOWN and alone":               {state: health.Down, alone: true, reset: true},
	} {
		withMover(t, name, func(c *fakeCluster) {
			c.servers["a"].status.State = test.state
			c.onlyOlder = test.onlyOlder
			c.otherTakesNothing = test.alone
			c.mover.ResetPassthrough("a")
			if test.reset {
				c.want("reset a")
			} else {
				c.want()
			}
		})
	}
}

func TestStreamsEndAtAServerWithoutEtcdOnlyIfAnotherTakesThem(t *testing.T) {
	withMover(t, "", func(c *fakeCluster) {
		c.servers["a"].status.State = health.Degraded
		c.mover.OnLostEtcd("a")
		c.want("abandon a", "end a: the API server seems to have lost etcd")
		c.otherTakesNothing = true
		c.mover.OnLostEtcd("a")
		c.want()
	})
}

const endedByStorage = "end a: the API server cannot read from its storage"

func (c *fakeCluster) failStorage(stayedWorse bool) {
	c.mover.OnStorageFailure(c.Server("a").Server, c.Server("b").Server, "it failed a test", stayedWorse)
}

func TestWhenAFailedStorageTestEndsStreams(t *testing.T) {
	for name, test := range map[string]struct {
		stayedWorse                         bool
		failing, otherReady, otherFailedAgo time.Duration
		ends                                bool
	}{
		"the first failure":                {false, 0, time.Hour, time.Hour, false},
		"a repeated one":                   {true, 0, time.Hour, time.Hour, true},
		"beside a server that has started": {true, 59 * time.Second, 9 * time.Second, time.Hour, false},
		"beside one that has failed too":   {true, 59 * time.Second, time.Hour, 4 * time.Minute, false},
		"beside that one for a minute":     {false, time.Minute, time.Hour, 4 * time.Minute, true},
	} {
		withMover(t, name, func(c *fakeCluster) {
			c.servers["a"].failingSince = time.Now().Add(-test.failing)
			c.servers["b"].status.Since = time.Now().Add(-test.otherReady)
			c.servers["b"].failedRead = time.Now().Add(-test.otherFailedAgo)
			c.failStorage(test.stayedWorse)
			if test.ends {
				c.want("move watches a", endedByStorage)
			} else {
				c.want("move watches a")
			}
		})
	}
}

func TestStreamsEndAtMostOnceInAnInterval(t *testing.T) {
	withMover(t, "", func(c *fakeCluster) {
		c.failStorage(true)
		c.want("move watches a", endedByStorage)
		c.failStorage(true)
		c.want("move watches a")
		if n := c.logs.FilterMessageSnippet("closing nothing yet").Len(); n != 1 {
			c.t.Errorf("the delay was logged %d times", n)
		}
		c.pass(endInterval)
		c.failStorage(true)
		c.want("move watches a", endedByStorage)
	})
}

func TestTheLogSaysWhyWaitingRequestsMove(t *testing.T) {
	for want, report := range map[string]func(*Mover){
		"cannot be verified":       func(w *Mover) { w.OnUnverified("a") },
		"does not respond in time": func(w *Mover) { w.OnLateRead("a", "it failed a test") },
	} {
		withMover(t, want, func(c *fakeCluster) {
			report(c.mover)
			c.want("abandon a")
			if c.logs.FilterMessage("API server "+want+"; sending the requests that wait for it to others").Len() != 1 {
				c.t.Errorf("the log has %v", c.logs.All())
			}
		})
	}
}
