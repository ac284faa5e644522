package daemon

import (
	"fmt"
	"maps"
	"os"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/reload/credscope"
	"github.com/kuberelay/kuberelay/internal/status/readiness"
)

// factories make the parts of a generation.
type factories struct {
	clusters  *clusterFactory
	clients   *clients
	listeners *listenerFactory
}

// builder makes the next generation.
type builder struct {
	factories
	next, old *generation // old is nil for the first one
	undo      *cleanups   // closes the new parts if the start or the reload fails
}

// generate builds the generation of a configuration, and keeps the parts of the old one that have
// not changed. It starts nothing, and leaves the old generation as it was.
func (r *reloader) generate(cfg *config.Configuration, old *generation, undo *cleanups) (*generation, error) {
	if old != nil {
		cfg.KeptContexts.Continue(old.config.KeptContexts)
	}
	next := &generation{
		config: cfg, hash: cfg.Hash(), files: configdiff.ReadFiles(cfg),
		issuerCAs: readIssuerCAs(cfg, old), credentials: make(map[string]*credential), shared: credscope.Shared(cfg),
		byName: make(map[string]*cluster.Cluster), grantIndex: readiness.IndexGrants(cfg),
	}
	next.sections = cfg.SectionHashes()
	next.changedAt = changedAt(r.options.ConfigFile, old, next.sections)
	b := &builder{factories: r.factories, next: next, old: old, undo: undo}
	for _, step := range []func() error{b.addClusters, b.addCredentials, b.addAuditLog, b.addAccess, b.addListeners} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return next, nil
}

// changedAt returns when the configuration with these hashes was made. At the start it uses the file's
// time, so that a restart does not make an outdated configuration look like the latest one.
func changedAt(file string, old *generation, sections map[string]string) time.Time {
	switch {
	case old == nil:
		if info, err := os.Stat(file); err == nil {
			return info.ModTime()
		}
		return time.Time{}
	case maps.Equal(old.sections, sections):
		return old.changedAt
	}
	return time.Now()
}

func (b *builder) addClusters() error {
	for _, c := range b.next.config.Clusters {
		kept := b.old.cluster(c.Name)
		if kept != nil && cluster.Fits(kept.Config(), c) {
			if err := b.keep(kept, c); err != nil {
				return fmt.Errorf("cluster %s: %w", c.Name, err)
			}
			continue
		}
		built, err := b.clusters.newCluster(c, b.next.config)
		if err != nil {
			return fmt.Errorf("cluster %s: %w", c.Name, err)
		}
		b.next.addCluster(built)
		b.next.fresh.clusters = append(b.next.fresh.clusters, built)
		text := "cluster " + c.Name + " added"
		if kept != nil {
			text = configdiff.Cluster(kept.Config(), c)
		}
		b.made("cluster "+c.Name, text, built.Close)
	}
	return nil
}

// keep adds an old cluster to the next generation, and prepares the change of its settings.
func (b *builder) keep(kept *cluster.Cluster, c config.Cluster) error {
	b.next.addCluster(kept)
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

func (b *builder) addCredentials() error {
	for _, c := range b.next.config.Credentials {
		kept := b.old.credential(c.Name)
		if kept != nil && kept.config.Equal(c) && b.sameSource(c) {
			b.next.credentials[c.Name] = kept
			continue
		}
		unusable := b.next.config.UnusableCredentials[c.Name] != nil
		opened, err := b.clusters.newCredential(c, unusable)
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
// before. A token that one cluster has signed must not go to another cluster of the same name.
func (b *builder) sameSource(c auth.CredentialConfig) bool {
	return c.ServiceAccountToken == nil ||
		b.next.cluster(c.ServiceAccountToken.Cluster) == b.old.cluster(c.ServiceAccountToken.Cluster)
}

func (b *builder) addAuditLog() (err error) {
	if b.old != nil && b.old.config.Audit == b.next.config.Audit {
		b.next.audit = b.old.audit
		return nil
	}
	if b.next.audit, err = b.clients.newAuditLog(b.next.config.Audit); err != nil {
		return err
	}
	b.undo.add("audit log", func() { _ = b.next.audit.Close() }) // nothing was written
	if b.old != nil {
		b.next.changed = append(b.next.changed, configdiff.Audit(b.old.config.Audit, b.next.config.Audit))
	}
	return nil
}

func (b *builder) addAccess() (err error) {
	b.next.access, err = b.clients.newAccess(b.next)
	return err
}

// addListeners keeps an old listener if its address is still configured, and its sockets are still its own.
//
// A kept listener gets no further sockets. So if a reload deletes a listener that had an inherited socket, the
// listener at that unit's systemd:NAME does not take the socket over, and nothing responds there until a
// restart.
func (b *builder) addListeners() error {
	for _, c := range b.next.config.Listeners {
		l := b.old.listener(c, b.next.listeners)
		kept := l != nil && !b.listeners.losesSocket(b.next.config, l)
		if !kept {
			l = b.listeners.newListener(b.next.config, c)
			b.undo.add("listener "+c.Name, l.Close)
		}
		s, err := b.listeners.newService(b.next, c, l)
		if err != nil {
			return fmt.Errorf("listener %s: %w", c.Name, err)
		}
		b.next.listeners = append(b.next.listeners, l)
		if !kept {
			_ = l.Update(s) // nothing is open yet
			b.next.fresh.listeners = append(b.next.fresh.listeners, l)
			continue
		}
		// A listener that is bound to all addresses must not lose its TLS.
		if err := l.CheckBound(c); err != nil {
			return err // it already names the listener
		}
		b.next.updates = append(b.next.updates, update{l, s})
	}
	return nil
}

// made records a new part. text describes the change to operators, and undo closes the part if a
// later step fails.
func (b *builder) made(part, text string, undo func()) {
	b.next.changed = append(b.next.changed, text)
	b.undo.add(part, undo)
}
