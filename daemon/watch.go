package daemon

import (
	"context"
	"errors"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// A server is probed when a request has waited this long for its response headers. Nearly
// all responses take less, and a probe costs little.
const (
	stalledAfter = 250 * time.Millisecond
	stalledTick  = 100 * time.Millisecond
	// A request may be slow for good reasons (a webhook, a log without a line): that must
	// not have a server probed more often than usual.
	stalledAgain = 2 * time.Second
)

// expiryTick is how often streams are checked for an expired token or certificate of their
// client.
const expiryTick = 250 * time.Millisecond

// filePoll is how often the configuration file and certificates are checked.
const filePoll = time.Second

// watchStalled finds API servers that stop answering between two probes.
func (d *Daemon) watchStalled(ctx context.Context) {
	tick := time.NewTicker(stalledTick)
	defer tick.Stop()
	type server struct{ cluster, id string }
	probed := make(map[server]time.Time)
	beat := d.pulse.Of(stuckRequests).Beat("search for silent servers")
	defer beat.End()
	for {
		beat.Within(stalledTick)
		var now time.Time
		select {
		case <-ctx.Done():
			return
		case now = <-tick.C:
		}
		for s, at := range probed {
			if now.Sub(at) >= stalledAgain {
				delete(probed, s)
			}
		}
		for _, u := range d.registry.Stalled(stalledAfter) {
			s := server{u.Cluster, u.ID}
			if _, recently := probed[s]; recently {
				continue
			}
			probed[s] = now
			if c := d.current.Load().cluster(u.Cluster); c != nil {
				c.ProbeNow(u.ID)
			}
		}
	}
}

// watchExpiry ends streams when the token or certificate that identified their client
// expires.
func (d *Daemon) watchExpiry(ctx context.Context) {
	tick := time.NewTicker(expiryTick)
	defer tick.Stop()
	beat := d.pulse.Of(stuckRequests).Beat("expiry of clients")
	defer beat.End()
	for {
		beat.Within(expiryTick)
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			a := d.access.Load()
			d.registry.Revoke(func(c *proxy.Caller) error { return a.ReviewIdentity(c, now) })
		}
	}
}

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
			beat.Within(2 * slowReload) // it may have to wait for another one
			_, err := d.Reload(ctx)     // which has logged the error
			_, changing = errors.AsType[*busyError](err)
		}
	}
}

// watchCertificates reloads changed certificates, unless a reload is in progress, which does
// the same.
func (d *Daemon) watchCertificates() {
	if d.reloading.TryLock() {
		defer d.reloading.Unlock()
		d.current.Load().refreshCertificates()
	}
}

func (g *generation) refreshCertificates() {
	for _, l := range g.listeners {
		l.RefreshCertificates()
	}
}

var errAuthority = &flight.EndedError{Reason: flight.CloseRemoved, Message: "the authority of clients' certificates was replaced"}

// endCertificates ends what clients have open at a listener that were identified by
// certificate.
func endCertificates(r *proxy.Registry, listener string) {
	r.Revoke(func(c *proxy.Caller) error {
		if c.Listener == listener && strings.Contains(c.Identity.Method(), string(identify.Certificate)) {
			return errAuthority
		}
		return nil
	})
}

// watchAdmin reports when the admin server fails. Nothing else ends: requests do not need
// it, and Prometheus alerts on its silence.
func (d *Daemon) watchAdmin() {
	<-d.admin.Done()
	if err := d.admin.Err(); err != nil {
		d.log.Error("the admin server has failed, requests go on", zap.Error(err))
		d.events.Add(admin.Event{Kind: admin.EventProcess, Text: "the admin server has failed: " + err.Error()})
	}
}

// watchUsers has clients recognised by the IDs that the system's users have now.
func (d *Daemon) watchUsers() {
	d.users.Run(d.background, func() []string { return d.access.Load().Directory.UnixUsers() }, d.decisions.renewUsers)
}
