package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/decision"
)

var errHostDrained = errors.New("an operator has drained this host: kuberelay hosts undrain ends that")

// drainHost takes this host out of use, or puts it back. It ends and refuses nothing: clients that
// have another host leave by themselves. It returns when those that probe have had the time to notice.
func (w wiring) drainHost(ctx context.Context, on bool) (admin.HostDrain, error) {
	d, changed := w.d, false
	err := d.enforcer.Decide(ctx, func() (err error) {
		if changed, err = d.store.DrainHost(on); !changed || err != nil && !errors.Is(err, decision.ErrNotSaved) {
			return err
		}
		w.noteHostDrain()
		d.peers.Describe()
		text := "this host is used again"
		if on {
			text = "this host is drained"
		}
		d.events.Add(admin.Event{Kind: admin.EventProcess, Text: text})
		return err
	})
	if err == nil && changed {
		d.notice.Wait(ctx)
	}
	return admin.HostDrain{Unchanged: !changed, Unsaved: on && d.first.StateFile == ""}, err
}

// noteHostDrain copies the drain from the store, whose lock is held while the disk is written to.
// Probes and the status must not wait for that.
func (w wiring) noteHostDrain() { w.d.drained.Store(new(w.d.store.Snapshot().HostDrained)) }

// drainedSince returns the zero time unless this host is drained.
func (d *Daemon) drainedSince() time.Time { return *d.drained.Load() }
