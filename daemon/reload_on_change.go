package daemon

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/run/lock"
)

// filePoll is how often the configuration file and certificates are checked.
const filePoll = time.Second

// loadRetry is how often a configuration that failed to load or to bind an address is checked again.
const loadRetry = 5 * time.Second

// watchFiles reloads certificates when their files change, and the configuration file when
// it has changed and then stayed the same for one check, or when the cause of its rejection is gone.
func (r *reloader) watchFiles(ctx context.Context) {
	tick := time.NewTicker(filePoll)
	defer tick.Stop()
	files := []string{r.options.ConfigFile}
	seen := filestate.Look(files)
	beat := r.pulse.Of(stuckReload).Beat("watch of files")
	defer beat.End()
	var retried time.Time
	changing := r.fileDiffers() // it may have been edited during the start
	for {
		beat.Within(filePoll)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		r.watchCertificates()
		if r.options.Load == nil {
			continue
		}
		current := filestate.Look(files)
		switch {
		case !seen.Same(&current):
			seen = current
			changing = true
		case changing:
			changing = false
			if state := r.state.Load(); state.err == nil && hashFile(r.options.ConfigFile) == state.hash {
				continue // rewritten with the same content, or already loaded on request
			}
			beat.Within(2 * reloadTimeout)  // the reload may have to wait for another one
			_, err := r.reloadAndAudit(ctx) // it logs its error
			_, changing = errors.AsType[*lock.BusyError](err)
		case time.Since(retried) >= loadRetry:
			retried = time.Now()
			beat.Within(reloadTimeout)
			changing = r.canRetry(ctx)
		}
	}
}

// fileDiffers reports whether the configuration file has another content than the one in force.
func (r *reloader) fileDiffers() bool {
	file := r.options.ConfigFile
	return file != "" && !isSpecialFile(file) && hashFile(file) != r.state.Load().hash
}

// isSpecialFile reports whether path is something like a pipe, where a read may block.
func isSpecialFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

// canRetry reports whether the last reload failed to load the configuration or to bind an address, and would
// not fail so now. It logs nothing, so that a lasting failure is reported once.
func (r *reloader) canRetry(ctx context.Context) bool {
	if !r.mu.TryLock() {
		return false
	}
	defer r.mu.Unlock()
	rejection := r.state.Load().err
	if rejection == nil || r.stopped || isSpecialFile(r.options.ConfigFile) {
		return false
	}
	if bind, ok := errors.AsType[*bindError](rejection); ok {
		return bind.resolved(ctx)
	}
	if !errors.As(rejection, new(loadError)) {
		return false
	}
	_, err := r.load()
	return err == nil
}

// watchCertificates reloads changed certificates, unless a reload is in progress, which does
// the same.
func (r *reloader) watchCertificates() {
	if r.mu.TryLock() {
		defer r.mu.Unlock()
		r.refreshCertificates()
		r.host.advertiseHashes() // a CA and a cluster's UID change without a reload
	}
}

// refreshCertificates reloads changed certificates. The caller holds r.mu.
func (r *reloader) refreshCertificates() {
	for _, l := range r.current.Load().listeners {
		l.RefreshCertificates()
	}
	r.host.relay.RefreshCertificates()
	r.recordTrust(operator.Identity{})
}
