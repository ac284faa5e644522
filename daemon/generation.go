package daemon

import (
	"context"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/daemon/cluster"
	"github.com/kuberelay/kuberelay/internal/daemon/configdiff"
	"github.com/kuberelay/kuberelay/internal/daemon/frontend"
	"github.com/kuberelay/kuberelay/proxy"
)

// generation is what one configuration was built into. It does not change: a reload
// builds the next one, which takes over what has not changed.
type generation struct {
	config      *config.Configuration
	hash        string               // of what hosts have in common
	changedAt   time.Time            // when hash last changed
	files       configdiff.Files     // as they were when it was built
	issuerCAs   map[string]time.Time // when they expire, by path
	clusters    []*cluster.Cluster
	credentials map[string]*credential
	listeners   []*frontend.Listener
	audit       *audit.Log
	access      proxy.Access // as built; Daemon.access is the one in force

	fresh   fresh             // the parts that were not taken over
	updates []update          // for the listeners that were taken over
	changes []*cluster.Change // of the clusters that were taken over
	changed []string          // what is new or different, for operators
	waiting []string          // fields that take effect at the next restart
}

// fresh are the parts that have to be started.
type fresh struct {
	clusters    []*cluster.Cluster
	credentials []*credential
	listeners   []*frontend.Listener
}

// update is what a listener that stays has to serve.
type update struct {
	listener *frontend.Listener
	service  *frontend.Service
}

// builder makes the next generation. What it makes is in undo until the generation is
// in force.
type builder struct {
	wiring
	next, old *generation // old is nil for the first one
	undo      *cleanups
}

// generate builds a configuration, and takes over from an old generation what has not
// changed. It starts nothing, and leaves the old generation as it was.
func (d *Daemon) generate(cfg *config.Configuration, old *generation, undo *cleanups) (*generation, error) {
	next := &generation{config: cfg, hash: cfg.Hash(), files: configdiff.ReadFiles(cfg), issuerCAs: issuerCAs(cfg), credentials: make(map[string]*credential)}
	next.changedAt = changedAt(d.options.ConfigFile, old, next.hash)
	b := &builder{wiring: wiring{d}, next: next, old: old, undo: undo}
	for _, step := range []func() error{b.clusters, b.credentials, b.auditLog, b.access, b.listeners} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return next, nil
}

// changedAt returns when the configuration with a hash was made. At the start it uses the file's
// time, so that a restart does not make an outdated configuration look like the latest one.
func changedAt(file string, old *generation, hash string) time.Time {
	switch {
	case old == nil:
		if info, err := os.Stat(file); err == nil {
			return info.ModTime()
		}
		return time.Time{}
	case old.hash == hash:
		return old.changedAt
	}
	return time.Now()
}

func (b *builder) clusters() error {
	for _, c := range b.next.config.Clusters {
		kept := b.old.cluster(c.Name)
		if kept != nil && cluster.Fits(kept.Config(), c) {
			if err := b.keep(kept, c); err != nil {
				return fmt.Errorf("cluster %s: %w", c.Name, err)
			}
			continue
		}
		built, err := b.newCluster(c, b.next.config)
		if err != nil {
			return fmt.Errorf("cluster %s: %w", c.Name, err)
		}
		b.next.clusters = append(b.next.clusters, built)
		b.next.fresh.clusters = append(b.next.fresh.clusters, built)
		text := "cluster " + c.Name + " added"
		if kept != nil {
			text = configdiff.Cluster(kept.Config(), c)
		}
		b.made("cluster "+c.Name, text, built.Close)
	}
	return nil
}

// keep takes a cluster over, and prepares the change to its next configuration.
func (b *builder) keep(kept *cluster.Cluster, c config.Cluster) error {
	b.next.clusters = append(b.next.clusters, kept)
	if kept.Config().Equal(c) {
		return nil
	}
	change, err := kept.Prepare(c)
	if err != nil {
		return err
	}
	b.next.changes = append(b.next.changes, change)
	b.next.changed = append(b.next.changed, configdiff.Cluster(kept.Config(), c))
	return nil
}

func (b *builder) credentials() error {
	for _, c := range b.next.config.Credentials {
		kept := b.old.credential(c.Name)
		if kept != nil && reflect.DeepEqual(kept.config, c) && b.sameSource(c) {
			b.next.credentials[c.Name] = kept
			continue
		}
		opened, err := b.newCredential(c)
		if err != nil {
			return fmt.Errorf("credential %s: %w", c.Name, err)
		}
		b.next.credentials[c.Name] = opened
		b.next.fresh.credentials = append(b.next.fresh.credentials, opened)
		text := "credential " + c.Name + " added"
		if kept != nil {
			text = "credential " + c.Name + " changed"
		}
		b.made("credential "+c.Name, text, opened.close)
	}
	return nil
}

// sameSource reports whether a service account's token comes from the same cluster as
// before: what one cluster has signed is not for another one of the same name.
func (b *builder) sameSource(c auth.CredentialConfig) bool {
	return c.ServiceAccountToken == nil ||
		b.next.cluster(c.ServiceAccountToken.Cluster) == b.old.cluster(c.ServiceAccountToken.Cluster)
}

func (b *builder) auditLog() (err error) {
	if b.old != nil && b.old.config.Audit == b.next.config.Audit {
		b.next.audit = b.old.audit
		return nil
	}
	if b.next.audit, err = b.newAuditLog(b.next.config.Audit); err != nil {
		return err
	}
	b.undo.add("audit log", func() { _ = b.next.audit.Close() }) // nothing was written
	if b.old != nil {
		b.next.changed = append(b.next.changed, "audit log changed")
	}
	return nil
}

func (b *builder) access() (err error) {
	b.next.access, err = b.newAccess(b.next)
	return err
}

// listeners keeps the listener of each address that was there before.
func (b *builder) listeners() error {
	for _, c := range b.next.config.Listeners {
		l := b.old.listener(c, b.next.listeners)
		kept := l != nil
		if !kept {
			l = b.newListener(c)
			b.undo.add("listener "+c.Name, l.Close)
		}
		s, err := b.newService(b.next, c, l)
		if err != nil {
			return fmt.Errorf("listener %s: %w", c.Name, err)
		}
		b.next.listeners = append(b.next.listeners, l)
		if !kept {
			_ = l.Update(s) // nothing is open yet
			b.next.fresh.listeners = append(b.next.fresh.listeners, l)
			continue
		}
		// The listener may be bound to all addresses, and lose its TLS now.
		if err := l.CheckBound(c); err != nil {
			return err // which names the listener
		}
		b.next.updates = append(b.next.updates, update{l, s})
	}
	return nil
}

// made records a new part: for operators, and in case that a later step fails.
func (b *builder) made(part, text string, undo func()) {
	b.next.changed = append(b.next.changed, text)
	b.undo.add(part, undo)
}

// cluster returns the cluster of a name; nil if there is none. Like credential and
// listener, it finds nothing in a nil generation.
func (g *generation) cluster(name string) *cluster.Cluster {
	if g == nil {
		return nil
	}
	return cluster.Find(g.clusters, name)
}

// credential returns the credential of a name; nil if there is none.
func (g *generation) credential(name string) *credential {
	if g == nil {
		return nil
	}
	return g.credentials[name]
}

// listener returns a listener of the same address that is not taken. If there are several (on
// free ports), it prefers the one of the same name.
func (g *generation) listener(c config.Listener, taken []*frontend.Listener) (found *frontend.Listener) {
	if g == nil {
		return nil
	}
	for _, l := range g.listeners {
		if canonical(l.Address()) != canonical(c.Address) || slices.Contains(taken, l) {
			continue
		}
		if found == nil || l.Config().Name == c.Name {
			found = l
		}
	}
	return found
}

// canonical gives both spellings of a Unix socket's address, unix:/PATH and unix:///PATH, one form.
func canonical(address string) string { return strings.Replace(address, "unix://", "unix:", 1) }

// start begins the background work of the parts that were not taken over.
func (g *generation) start(ctx context.Context) {
	for _, c := range g.fresh.clusters {
		c.Start(ctx)
	}
	for _, c := range g.fresh.credentials {
		c.start(ctx)
	}
}

// shareDescriptors gives each listener its part of the file descriptors.
func (g *generation) shareDescriptors() {
	for _, l := range g.listeners {
		l.ShareDescriptors(len(g.listeners))
	}
}
