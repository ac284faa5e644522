package quota

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

func TestOnlyTheEarlierAttemptsOfAMovedStreamAreEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var registry accesscontrol.Registry
		ended := make(chan hosts.Stream, 8)
		for _, s := range []hosts.Stream{{}, {ID: 1}, {ID: 1, Attempt: 1}, {ID: 2, Attempt: 3}, {ID: 3}, {ID: 4, Attempt: 2}} {
			f := &flight.Flight[*accesscontrol.Caller]{}
			f.Caller, f.End = &accesscontrol.Caller{Stream: s}, func(error) { ended <- s }
			registry.Add(f)
		}
		var m Moves
		announced := make(chan gossip.Moves, 8)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go m.Run(ctx, func(moves gossip.Moves) { announced <- moves }, EndMoved(&registry))
		m.Reopened(hosts.Stream{ID: 1, Attempt: 1})
		m.AddFromPeer(gossip.Moves{0: 1, 2: 4, 4: 1}) // stream 4 has come back since
		synctest.Sleep(time.Second)
		if got, want := []hosts.Stream{<-ended, <-ended}, []hosts.Stream{{ID: 1}, {ID: 2, Attempt: 3}}; !cmp.Equal(got, want) || len(ended) > 0 {
			t.Errorf("ended %v and %d more, want %v", got, len(ended), want)
		}
		if n, first := len(announced), <-announced; n != 2 || !cmp.Equal(first, gossip.Moves{1: 1}) {
			t.Errorf("%d announcements, the first of %v; want this host's own move twice", n, first)
		}
	})
}

func TestMovesAreBounded(t *testing.T) {
	var m Moves
	for id := range uint64(2 * maxMoves) {
		m.Reopened(hosts.Stream{ID: id, Attempt: 1})
	}
	if own, _ := m.take(); len(own) != maxMoves {
		t.Errorf("%d moves, want %d", len(own), maxMoves)
	}
}
