package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/daemon/configdiff"
	"github.com/kuberelay/kuberelay/internal/daemon/frontend"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// files looks after the files that a daemon relies on: other programs may delete, replace or
// rotate them at any time.
type files struct {
	keeper filestate.Keeper
}

const auditFile = "audit log"

var keepingFiles = guard.At("files in use")

// keep looks at each of the files in use once a second, until ctx ends.
func (f *files) keep(ctx context.Context, inUse func(context.Context) []filestate.Kept) {
	tick := time.NewTicker(filePoll)
	defer tick.Stop()
	for {
		f.keeper.Round(inUse(ctx))
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// filesInUse lists the files of the configuration in force.
func (d *Daemon) filesInUse(ctx context.Context) (all []filestate.Kept) {
	g := d.current.Load()
	if g.audit != nil {
		all = append(all, filestate.Kept{What: auditFile, Path: g.config.Audit.File, Keep: func() (bool, error) {
			restored, err := g.audit.Keep()
			if err != nil && g.audit.Healthy() != nil {
				err = filestate.Logged{Err: err}
			}
			return restored, err
		}})
	}
	if path := d.first.StateFile; path != "" {
		all = append(all, filestate.Kept{What: "state file", Path: path, Keep: d.store.Keep})
	}
	if c := d.control; c != nil {
		all = append(all, filestate.Kept{What: "control socket", Path: c.path, Keep: func() (bool, error) {
			return listen.Keep(ctx, c.socket, controlMode)
		}})
	}
	for _, l := range g.listeners {
		all = append(all, l.Files(ctx)...)
	}
	return slices.Concat(all, d.relay.Files(), namedFiles(g.config))
}

// namedFiles are files whose content is in memory: without them, the next start would fail.
// Credentials and the configuration file have their own status.
func namedFiles(c *config.Configuration) (all []filestate.Kept) {
	listed := map[string]bool{"": true}
	add := func(what, path string, check func(string) error) {
		if !listed[path] {
			listed[path] = true
			all = append(all, filestate.Kept{What: what, Path: path, Keep: func() (bool, error) { return false, check(path) }})
		}
	}
	for i := range c.Clusters {
		add("kubeconfig", c.Clusters[i].Kubeconfig.Path, fileperm.Secret)
	}
	for _, path := range c.Gossip.SecretKeyFiles {
		add("gossip key", path, fileperm.Secret)
	}
	add("webhook URL", c.Webhook.URLFile, fileperm.Secret)
	for _, path := range configdiff.IssuerCAFiles(c) {
		add("issuer CA", path, fileperm.Public)
	}
	return all
}

// all is the status of each file. Like failing and ready, it never blocks.
func (f *files) all() (all []admin.FileStatus) {
	for _, r := range f.keeper.Reports() {
		s := admin.FileStatus{What: r.What, Path: r.Path, Restored: r.Restored}
		if r.Err != nil {
			s.Error = r.Err.Error()
		}
		all = append(all, s)
	}
	return all
}

// failing are the files that cannot be used, except for an audit log whose own status says so.
func (f *files) failing(log *admin.AuditStatus) []admin.FileStatus {
	return slices.DeleteFunc(f.all(), func(s admin.FileStatus) bool {
		return s.Error == "" || s.What == auditFile && log != nil && log.Error != ""
	})
}

// ready returns an error while requests are refused, or cannot arrive, because of a file.
func (f *files) ready(g *generation) error {
	var errs []error
	recorded := slices.ContainsFunc(g.config.Listeners, func(l config.Listener) bool { return l.Mode == config.Shared })
	if recorded && g.audit.Blocks() {
		errs = append(errs, g.audit.Healthy())
	}
	for _, r := range f.keeper.Reports() {
		if r.What == frontend.Socket && r.Err != nil {
			errs = append(errs, fmt.Errorf("socket %s: %w", r.Path, r.Err))
		}
	}
	return errors.Join(errs...)
}
