package testread

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/run/wake"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// cacheFailure returns the error of a cache read with the given response. Only package health can make one.
func cacheFailure(t *testing.T, response http.Handler) func(context.Context) (string, error) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle(clusteruid.Path, response)
	_, err := testedAt(t, s).members[0].readUID(t.Context())
	return func(context.Context) (string, error) { return "", err }
}

func servesUID(context.Context) (string, error) { return "uid", nil }

func hangsOnUID(ctx context.Context) (string, error) {
	wake.Sleep(ctx, nil, time.After(5*time.Second))
	return "uid", nil
}

// pair is a cluster of the servers a and b in a bubble.
type pair struct {
	*fakeCluster
	t    *testing.T
	a, b *fakeMember
}

func inBubble(t *testing.T, name string, test func(pair)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := newFakeCluster(t, "a", "b")
			test(pair{c, t, c.members[0], c.members[1]})
		})
	})
}

// probe reports a server's passed probe, and waits for the tests that it begins.
func (s pair) probe(m *fakeMember) {
	s.tests.OnProbe(m.server, true)
	s.tasks.Wait()
}

// want compares the calls since the last comparison.
func (s pair) want(calls ...string) {
	s.t.Helper()
	if !slices.Equal(s.calls, calls) {
		s.t.Errorf("the calls are %q, want %q", s.calls, calls)
	}
	s.calls = nil
}

// failStorage lets a fail a storage test, and waits until another may begin.
func (s pair) failStorage() {
	s.t.Helper()
	s.a.get = responds(http.StatusInternalServerError, 0)
	s.tests.SuspectStorage("a")
	s.probe(s.a)
	s.want("open a", "storage of a beside b false")
	time.Sleep(Interval)
}

func TestASuspectedServerIsTestedOnlyBesideAnEqualOne(t *testing.T) {
	fails := cacheFailure(t, fakeapi.Text(http.StatusInternalServerError, "no"))
	for name, test := range map[string]struct {
		edit   func(pair)
		tested bool
	}{
		"there is one":           {func(pair) {}, true},
		"it has another version": {edit: func(s pair) { s.b.minor-- }},
		"it is exempt":           {edit: func(s pair) { s.b.exempt = true }},
		"the suspect is exempt":  {edit: func(s pair) { s.a.exempt = true }},
		"the cluster is idle":    {edit: func(s pair) { s.tests.Rest.Rest(true) }},
	} {
		inBubble(t, name, func(s pair) {
			test.edit(s)
			s.a.readUID = fails
			s.tests.Suspect("a", "")
			s.tests.Suspect("removed", "")
			s.probe(s.a)
			if test.tested {
				s.want("probe a", "open a")
			} else if s.want(); s.a.reads.Load() != 0 {
				s.t.Error("a read was sent")
			}
		})
	}
}

func TestAFailedProbeCancelsADueTest(t *testing.T) {
	inBubble(t, "", func(s pair) {
		s.tests.Suspect("a", "")
		s.tests.OnProbe(s.a.server, false)
		s.probe(s.a)
		if n := s.a.reads.Load(); n != 0 {
			s.t.Errorf("%d reads", n)
		}
	})
}

func TestOneServersOverloadExcusesAnothers(t *testing.T) {
	inBubble(t, "", func(s pair) {
		testSlowServer := func(slow, fast *fakeMember) {
			slow.readUID = hangsOnUID
			fast.readUID = servesUID
			fast.breaker = balancer.BreakerClosed
			s.tests.Suspect(slow.server.ID, "")
			s.probe(slow)
		}
		testSlowServer(s.a, s.b)
		s.want("probe a", "open a", "late a")
		testSlowServer(s.b, s.a)
		s.want("probe b")
		time.Sleep(overloadMemory)
		testSlowServer(s.b, s.a)
		s.want("probe b", "open b", "late b")
	})
}

func TestAServerWithStreamsGetsRegularStorageTests(t *testing.T) {
	for streams, want := range map[bool]int32{true: 3, false: 0} {
		inBubble(t, fmt.Sprint(streams), func(s pair) {
			s.a.streams = streams
			for range 3 * streamsTestInterval / time.Second {
				s.probe(s.a)
				time.Sleep(time.Second)
			}
			if got := s.a.reads.Load(); got != want {
				s.t.Errorf("%d reads, want %d", got, want)
			}
		})
	}
}

func TestAStorageTestFollowsThePassedCacheTestOfABusyServer(t *testing.T) {
	inBubble(t, "", func(s pair) {
		s.a.requests = true
		s.a.get = responds(http.StatusInternalServerError, 0)
		s.tests.Suspect("a", "")
		s.probe(s.a)
		s.want("probe a", "open a", "storage of a beside b false")
	})
}

func TestABreakerStaysOpenUntilTheStorageIsRepaired(t *testing.T) {
	inBubble(t, "", func(s pair) {
		began := time.Now()
		s.failStorage()
		s.a.breaker = balancer.BreakerHalfOpen
		s.probe(s.a)
		s.want("open a", "storage of a beside b true")
		if last, since := s.tests.StorageFailures(s.a.server); !last.Equal(time.Now()) || !since.Equal(began) {
			s.t.Errorf("the last failure was at %v, and the first at %v", last, since)
		}

		time.Sleep(Interval)
		s.a.get = responds(http.StatusOK, 0)
		s.a.breaker = balancer.BreakerHalfOpen
		s.probe(s.a)
		s.want("repaired a")
		s.probe(s.a)
		s.want("close a")
	})
}

func TestAProbeClosesABreakerWhereThereCanBeNoTest(t *testing.T) {
	inBubble(t, "", func(s pair) {
		s.failStorage()
		s.a.breaker = balancer.BreakerHalfOpen
		s.tests.Rest.Rest(true)
		s.probe(s.a)
		s.want() // the next request allows a test
		time.Sleep(untestedHold)
		s.probe(s.a)
		s.want("close a")
	})
}

func TestAStorageFailureOfAllServersHoldsNoBreakerOpen(t *testing.T) {
	for code, want := range map[int]bool{http.StatusInternalServerError: false, http.StatusTooManyRequests: true} {
		inBubble(t, fmt.Sprint(code), func(s pair) {
			s.failStorage()
			s.b.get = responds(code, 0)
			s.a.breaker = balancer.BreakerHalfOpen
			s.probe(s.a)
			if got := s.tests.heldOpen(s.a.server); got != want {
				s.t.Errorf("the breaker is held open: %t", got)
			}
		})
	}
}

func TestARepairedServerTakesOverOnceNoOtherWorks(t *testing.T) {
	for name, test := range map[string]struct {
		code int // of a's storage
		edit func(pair)
		want []string
	}{
		"the other works":       {200, func(pair) {}, nil},
		"the other is DOWN":     {200, func(s pair) { s.b.state = health.Down }, []string{"repaired a", "close a"}},
		"it is not repaired":    {500, func(s pair) { s.b.state = health.Down }, nil},
		"only its cache serves": {403, func(s pair) { s.b.state = health.Down }, []string{"repaired a", "close a"}},
		"the other fails a test": {200, func(s pair) {
			s.b.get = responds(http.StatusInternalServerError, 0)
			s.tests.SuspectStorage("b")
			s.probe(s.b)
		}, []string{"probe a", "repaired a", "close a"}},
	} {
		inBubble(t, name, func(s pair) {
			s.failStorage()
			s.a.get = responds(test.code, 0)
			test.edit(s)
			s.probe(s.a)
			s.want(test.want...)
		})
	}
}

func TestANewCredentialEndsThePauseAfterARefusal(t *testing.T) {
	inBubble(t, "", func(s pair) {
		s.a.get = responds(http.StatusForbidden, 0)
		s.tests.Read(s.ctx, s.a.server, StorageTest, time.Second)
		paused := !s.tests.Testable(s.a.server, StorageTest)
		s.tests.EndPauses(s.a.server)
		if !paused || !s.tests.Testable(s.a.server, StorageTest) {
			s.t.Errorf("paused: %t; the pause has ended: %t", paused, s.tests.Testable(s.a.server, StorageTest))
		}
	})
}

func TestASlowProbeDoesNotPassPromptly(t *testing.T) {
	inBubble(t, "", func(s pair) {
		s.a.probeSent = time.Now()
		for _, want := range []bool{true, false} {
			if got := s.tests.PassesProbesPromptly(s.a.server); got != want {
				s.t.Errorf("after %v: %t", time.Since(s.a.probeSent), got)
			}
			time.Sleep(2 * time.Second)
		}
	})
}
