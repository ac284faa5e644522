package flight

import (
	"context"
	"errors"
	"testing"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// The cluster that has the replaced one's name and servers now keeps its watches:
// they have only just begun.
func TestDrainOfAReplacedClusterSparesItsSuccessor(t *testing.T) {
	var r Registry[string]
	before, current := new(int), new(int)
	told := map[*int][]error{}
	for _, c := range []*int{before, current} {
		for _, id := range []string{"1", "2"} {
			f := fly(&r, &upstream.Upstream{Cluster: "a", ID: id}, true)
			f.Cluster = c
			f.Streaming(true, asleep(func(err error) { told[c] = append(told[c], err) }))
			tunnel := fly(&r, &upstream.Upstream{Cluster: "a", ID: id}, true)
			tunnel.Cluster = c
			tunnel.Streaming(true, nil) // it has no frames, and goes on
		}
	}
	r.End(t.Context(), To(before), Drain(&EndedError{Reason: CloseReload, Message: "replaced"}))
	if len(told[before]) != 2 || len(told[current]) != 0 {
		t.Fatalf("told %d watches of the old cluster and %d of the new one, want 2 and 0", len(told[before]), len(told[current]))
	}
	for _, err := range told[before] {
		if ended, ok := errors.AsType[*EndedError](err); !ok || ended.Reason != CloseReload {
			t.Errorf("ended with %v, want the reason %s", err, CloseReload)
		}
	}
}

// A single listener's requests have no client that a policy could judge, so that
// they end with the listener.
func TestRefuseEndsRequestsWithoutAnIdentifiedClient(t *testing.T) {
	var r Registry[string]
	u := &upstream.Upstream{ID: "u"}
	removed, other := new(int), new(int)
	single, elsewhere := fly(&r, u, false), fly(&r, u, false)
	single.Listener, elsewhere.Listener = removed, other
	shared := fly(&r, u, false)
	ctx, end := context.WithCancelCause(t.Context())
	defer end(nil)
	shared.Listener, shared.End = removed, end

	why := &EndedError{Reason: CloseRemoved, Message: "removed"}
	if n := r.End(t.Context(), Anonymous(removed), Refuse(why)); n != 1 || single.cause() != why {
		t.Errorf("%d ended, the single listener's with %v, want it alone to end with %v", n, single.cause(), why)
	}
	if elsewhere.cause() != nil || shared.cause() != nil || ctx.Err() != nil {
		t.Errorf("another listener's: %v, an identified client's: %v, %v", elsewhere.cause(), shared.cause(), ctx.Err())
	}
}

// A request of an identified client ends as a whole, also between two attempts.
func TestRefuseEndsWholeRequestsToACluster(t *testing.T) {
	var r Registry[string]
	gone, there := new(int), new(int)
	var ended []error
	for _, cluster := range []*int{gone, there} {
		f := &Flight[string]{}
		f.Cluster, f.End = cluster, func(err error) { ended = append(ended, err) }
		r.Add(f)
	}
	why := &EndedError{Reason: CloseRemoved, Message: "removed"}
	if n := r.End(t.Context(), To(gone), Refuse(why)); n != 1 || len(ended) != 1 || !errors.Is(ended[0], why) {
		t.Errorf("%d ended: %v", n, ended)
	}
	if !r.Uses(there) || r.Uses(new(int)) {
		t.Error("wrong clusters are in use")
	}
}

// A name that is missing must not end everything.
func TestOnlyTheZeroMatchIsForAllRequests(t *testing.T) {
	for name, m := range map[string]Match{"no upstream": AtUpstream("", ""), "no cluster": To(nil), "no listener": Anonymous(nil)} {
		var r Registry[string]
		f := fly(&r, &upstream.Upstream{Cluster: "a", ID: "1"}, true)
		f.Listener, f.Cluster = "listener", "cluster"
		if n := r.End(t.Context(), m, Abort); n != 0 || f.cause() != nil {
			t.Errorf("%s: a request ended with %v", name, f.cause())
		}
	}
}

func TestPassthroughConnectionsEndApartFromOtherRequests(t *testing.T) {
	for _, want := range []bool{true, false} {
		var r Registry[string]
		u := &upstream.Upstream{ID: "u"}
		open, dialing, exec := fly(&r, u, false), fly(&r, u, true), fly(&r, u, false)
		open.Kind, dialing.Kind, exec.Kind = "connection", "connection", "upgrade"
		open.Streaming(true, nil)
		exec.Streaming(true, nil)
		r.End(t.Context(), Match{}.Passthrough(want), Cut)
		if (open.cause() != nil) != want || (dialing.cause() == nil) != want || (exec.cause() == nil) != want {
			t.Errorf("%t: the connection got %v, the dial %v, the exec session %v", want, open.cause(), dialing.cause(), exec.cause())
		}
	}
}
