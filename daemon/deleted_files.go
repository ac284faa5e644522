package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/source"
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
	keeper      filestate.Keeper
	kubeconfigs kubeconfigFiles
}

const auditFile = "audit log"

var keepingFiles = guard.At("files in use")

// keep looks at each of the files in use once a second, until ctx ends.
func (f *files) keep(ctx context.Context, inUse func(context.Context) []filestate.Kept) {
	f.kubeconfigs = kubeconfigFiles{}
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
	return slices.Concat(all, d.relay.Files(), d.files.named(g.config, d.options.ConfigFile))
}

// named are files whose content is in memory: without them, the next start would fail.
// That a credential's file or the configuration file is missing shows in their own status.
func (f *files) named(c *config.Configuration, file string) (all []filestate.Kept) {
	listed := map[string]bool{"": true}
	add := func(what, path string, check func(string) error) {
		if !listed[path] {
			listed[path] = true
			all = append(all, filestate.Kept{What: what, Path: path, Keep: func() (bool, error) { return false, check(path) }})
		}
	}
	for i := range c.Clusters {
		ref := source.Kubeconfig(c.Clusters[i].Kubeconfig)
		add("kubeconfig", ref.Path, func(string) error { return f.kubeconfigs.check(ref, false) })
	}
	for _, path := range c.Gossip.SecretKeyFiles {
		add("gossip key", path, fileperm.ReadableSecret)
	}
	add("webhook URL", c.Webhook.URLFile, fileperm.ReadableSecret)
	for _, path := range configdiff.IssuerCAFiles(c) {
		add("issuer CA", path, fileperm.ReadablePublic)
	}
	for i := range c.Credentials {
		add("credential", c.Credentials[i].TokenFile, ifPresent(fileperm.ReadableSecret))
		if ref := c.Credentials[i].Kubeconfig; ref != nil {
			add("credential", ref.Path, ifPresent(func(string) error { return f.kubeconfigs.check(source.Kubeconfig(*ref), true) }))
		}
		if pair := c.Credentials[i].ClientCertificate; pair != nil {
			add("credential", pair.KeyFile, ifPresent(fileperm.ReadableSecret))
			add("credential", pair.CertFile, ifPresent(fileperm.ReadablePublic))
		}
	}
	add("configuration", file, ifPresent(fileperm.ReadablePublic))
	if c.Host != nil {
		add("host file", c.Host.Path, fileperm.ReadablePublic)
	}
	return all
}

// ifPresent makes a check accept a file that does not exist, or was a pipe from the start.
func ifPresent(check func(string) error) func(string) error {
	return func(path string) error {
		if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode().Type() == fs.ModeNamedPipe {
			return nil
		}
		return check(path)
	}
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
