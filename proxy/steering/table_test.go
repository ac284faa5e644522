package steering

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheNumberOfClientsIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table Table
		for n := range maxClients + 1 {
			r := Request{Client: strconv.Itoa(n)}
			if want := n < maxClients; table.AddError(r, Failure{Upstream: "a"}, nil) != want || table.AllowMove(r.Client) != want {
				t.Fatalf("client %d is compared, or may move: %t", n, !want)
			}
			table.End(r, Result{FailedAt: []string{"a"}, First: "a"})
		}
		if time.Sleep(errorMemory); !table.AddError(Request{}, Failure{Upstream: "a"}, nil) || table.size != 1 {
			t.Errorf("%d clients are left after their errors have expired, want only the new one", table.size)
		}
	})
}

func TestANewKindEvictsOnlyItsClientsOldest(t *testing.T) {
	var table Table
	kind := func(client string, n int) Request { return Request{Client: client, Kind: Kind{Path: strconv.Itoa(n)}} }
	table.AddError(kind("bob", 0), Failure{Upstream: "a"}, nil)
	for n := range maxKinds + 1 {
		table.AddError(kind("ann", n), Failure{Upstream: "a"}, nil)
	}
	table.mu.Lock() // a lookup does not need it
	defer table.mu.Unlock()
	for r, want := range map[Request]int{kind("ann", 0): 0, kind("ann", 1): 1, kind("ann", maxKinds): 1, kind("bob", 0): 1} {
		if got := table.Failed(r); len(got) != want {
			t.Errorf("%+v has failed at %v", r, got)
		}
	}
}

func TestAnErrorInAnotherNamespaceCostsNoLockOrAllocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := user{new(Table), "ann", []string{"a", "b"}, true, true}
		u.play(t, "x:a:a y::b 30s")
		r := Request{u.name, Kind{Verb: "get", Resource: "pods"}, Scope{Namespace: "y"}}
		request := func() {
			if len(u.Failed(r)) == 0 || u.Steer(r, Choice{Upstream: "a", Write: true, CanRescue: true}) {
				t.Error("the error is forgotten, or still steers")
			}
			u.End(r, Result{Upstream: "a", Succeeded: true})
		}
		if n := testing.AllocsPerRun(100, request); n != 0 {
			t.Fatalf("%v allocations", n)
		}
		u.mu.Lock()
		request()
		u.mu.Unlock()
		u.play(t, "x:a:b!")
	})
}
