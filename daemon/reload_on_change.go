package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/internal/daemon/lock"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/relay"
)

// filePoll is how often the configuration file and certificates are checked.
const filePoll = time.Second

// watchFiles reloads certificates when their files change, and the configuration file when
// it has changed and then stayed the same for one check.
func (d *Daemon) watchFiles(ctx context.Context) {
	tick := time.NewTicker(filePoll)
	defer tick.Stop()
	files := []string{d.options.ConfigFile}
	seen := filestate.Look(files)
	beat := d.pulse.Of(stuckReload).Beat("watch of files")
	defer beat.End()
	for changing := false; ; {
		beat.Within(filePoll)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		d.watchCertificates()
		if d.options.Load == nil {
			continue
		}
		now := filestate.Look(files)
		switch {
		case !seen.Same(&now):
			seen, changing = now, true
		case changing:
			changing = false
			if state := d.reloads.Load(); state.err == nil && hashFile(d.options.ConfigFile) == state.hash {
				continue // rewritten with the same content, or already loaded on request
			}
			beat.Within(2 * reloadTimeout) // the reload may have to wait for another one
			_, err := d.Reload(ctx)        // which has logged the error
			_, changing = errors.AsType[*lock.BusyError](err)
		}
	}
}

// watchCertificates reloads changed certificates, unless a reload is in progress, which does
// the same.
func (d *Daemon) watchCertificates() {
	if d.reloading.TryLock() {
		defer d.reloading.Unlock()
		d.current.Load().refreshCertificates(d.relay)
	}
}

// refreshCertificates reloads changed certificates. The caller holds Daemon.reloading.
func (g *generation) refreshCertificates(r *relay.Relay) {
	for _, l := range g.listeners {
		l.RefreshCertificates()
	}
	r.RefreshCertificates()
}
