package daemon

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/peering"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// A removed host gets no more updates, so it would serve access that has long been withdrawn. Its listeners
// refuse new requests by themselves. This file ends the open ones.

var errHostRemoved = &flight.EndedError{Reason: flight.CloseHostRemoved, Message: "this host was removed from the installation"}

var removalGuard = guard.At("own removal")

// watchRemoval ends all requests once this host has been removed for the grace period. It returns when ctx ends.
func (h *host) watchRemoval(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var since time.Time // zero while this host is not removed
	for {
		switch removed := h.peers.IsRemoved(); {
		case removed && since.IsZero():
			since = time.Now()
			h.log.Warn(peering.ErrRemoved.Error())
			h.event(admin.EventProcess, "this host was removed, and serves nobody")
		case !removed && !since.IsZero():
			since = time.Time{}
			h.event(admin.EventProcess, "this host is no longer removed")
		}
		if !since.IsZero() && time.Since(since) >= h.current.Load().config.Grace {
			// This is repeated, because a single listener's request cannot be ended between two attempts.
			h.registry.End(ctx, flight.Match{}, flight.Refuse(errHostRemoved))
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
