package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

var errHostDrained = errors.New("an operator has drained this host: kuberelay hosts undrain ends that")

// drain takes this host out of use, or puts it back. It neither ends nor refuses requests: clients that
// know another host switch by themselves. It returns once their health checks have had time to notice, even
// if no proxy probes: a load balancer may check /readyz, directly or through a script.
func (h *host) drain(ctx context.Context, on bool) (admin.HostDrain, error) {
	changed := false
	err := h.enforcer.Decide(ctx, func() (err error) {
		changed, err = h.store.DrainHost(on)
		failed := err != nil && !errors.Is(err, decision.ErrNotSaved)
		if !changed || failed {
			return err
		}
		h.noteDrain()
		h.drainChanged.Store(new(time.Now()))
		h.peers.Describe()
		text := "this host is used again"
		if on {
			text = "this host is drained"
		}
		h.event(admin.EventProcess, text)
		return err
	})
	if since := h.drainChanged.Load(); err == nil && since != nil { // an interrupted command may have changed it
		hosts.AwaitHealthChecks(ctx, *since)
	}
	return admin.HostDrain{Unchanged: !changed, Unsaved: on && h.initial.StateFile == ""}, err
}

// noteDrain copies the time of the drain from the store. Probes and the status read the copy,
// because the store's lock is held while it writes to the disk.
func (h *host) noteDrain() { h.drained.Store(new(h.store.Snapshot().HostDrained)) }

// drainedSince returns the zero time unless this host is drained.
func (h *host) drainedSince() time.Time { return *h.drained.Load() }
