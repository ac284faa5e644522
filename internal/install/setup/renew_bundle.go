package setup

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// fromBundle takes the certificates, the credentials and the missing files from a bundle. With WithConfig, it also
// takes the configuration, and the other files that differ. It keeps what the sender has never had.
func (r *renewal) fromBundle(ctx context.Context) error {
	b, err := hostbundle.Read(r.Bundle)
	if err != nil {
		return err
	}
	if r.cfg.Host == nil || r.cfg.Host.Name != b.Name {
		return fmt.Errorf("the bundle is for the host %q, and %s is not that host's: write one for this host with kuberelay hosts add --replace",
			b.Name, r.Config)
	}
	r.received = b
	r.compare(b)
	bundled := make(map[string]hostbundle.File) // by path; entries are removed as they are handled
	r.bundled = make(map[string]bool)
	for _, f := range b.Files {
		path := filepath.Join(r.dir, f.Name)
		f.Content = r.content[path]
		bundled[path] = f
		r.bundled[path] = true
	}
	for _, name := range b.Damaged {
		r.bundled[filepath.Join(r.dir, name)] = true
	}
	if r.NewAuthority {
		err = r.takeCA(bundled)
	} else {
		err = r.takeUnderSameCA(ctx, b, bundled)
	}
	if err != nil {
		return err
	}
	if h := r.cfg.Host; h.Address != b.Address {
		r.warn("the bundle is for the address %s, and %s keeps %s: if this host has moved, change it there, and restart kuberelay",
			b.Address, h.Path, h.Address)
	}
	if r.behind {
		r.warn("only the certificates are taken, because the bundle lacks updates that this host has taken; the last is of %s. "+
			"See docs/recovery.md#if-an-update-is-refused", r.saved.LastUpdate())
		return r.change.Failure()
	}
	certificates := len(r.files)
	if err := r.takeFiles(ctx, b, bundled); err != nil {
		return err
	}
	// The certificates mark a bundle as installed. Replace them last, so that an interrupted renewal can be
	// repeated with the same bundle.
	r.files = slices.Concat(r.files[certificates:], r.files[:certificates])
	return r.change.Failure()
}

// takeFiles takes all that is left in bundled after the certificates, and the configuration.
func (r *renewal) takeFiles(ctx context.Context, b *hostbundle.Bundle, bundled map[string]hostbundle.File) error {
	r.renewable = configdir.RenewableFiles(r.dir, r.cfg)
	r.noteOwnFiles()
	if !r.WithConfig {
		if next, err := config.Parse(b.Config.Content, r.Config); err == nil { // it may be of a later release
			r.findOtherUsers(next)
		}
	}
	for i := range r.cfg.Clusters {
		if err := r.takeCluster(ctx, &r.cfg.Clusters[i], bundled); err != nil {
			return err
		}
	}
	needed := setOf(append(configdir.SharedFiles(r.cfg), filepath.Join(r.dir, configdir.PortsFile), filepath.Join(r.dir, configdir.StartsFile)))
	tokens := setOf(configdir.TokenFiles(r.cfg))
	var differing []string
	for _, f := range b.Files {
		path := filepath.Join(r.dir, f.Name)
		f, left := bundled[path]
		isAsked := r.WithConfig || tokens[path] || usercred.IsFile(path) || r.damage[path] != nil
		switch {
		case !left:
			// The file is handled already.
		case r.otherUsers[path] && !bytes.Equal(filestate.Content(path), f.Content):
			r.warn("%s is not taken, because the bundle's configuration identifies that user in another way than this host's", path)
		case !filestate.Exists(path):
			if needed[path] || r.takesConfig() || !r.wasRemoved(path) {
				r.create(path, f)
			}
		case bytes.Equal(filestate.Content(path), f.Content):
			// The file is up to date.
		case isAsked:
			r.takeFile(path, f, tokens[path])
		case !slices.ContainsFunc(r.files, func(next filechange.Replacement) bool { return next.Path == path }):
			// The file is not among those that a new CA replaces.
			differing = append(differing, path)
		}
	}
	if r.takesConfig() {
		r.takeConfiguration(b.Config.Content)
	}
	if !r.WithConfig && !b.Report { // kuberelay hosts update sends the configuration next
		r.warnOfDifferences(b, differing)
	}
	return nil
}

func setOf(paths []string) map[string]bool {
	set := make(map[string]bool, len(paths))
	for _, path := range paths {
		set[path] = true
	}
	return set
}

func (r *renewal) create(path string, f hostbundle.File) {
	r.put(f)
	r.created = append(r.created, filechange.Replacement{Path: path, Content: f.Content})
	r.Changes = append(r.Changes, path+" is new")
}

// takeFile replaces a file that differs from the bundle's, unless this host has to keep it.
func (r *renewal) takeFile(path string, f hostbundle.File, isToken bool) {
	switch reason := r.whyStays(path); {
	case r.hasEdit(path):
		r.keep(path)
	case reason != "":
		r.warn("%s is kept, because %s", path, reason)
	case (isToken || usercred.IsFile(path)) && r.hasWholeToken(path):
		r.fail(cutShortFailure, path)
	case isToken:
		r.replaceToken(path, string(f.Content))
	default:
		r.put(f)
		r.Changes = append(r.Changes, path+" is the bundle's")
	}
}

// warnOfDifferences says what only WithConfig would change.
func (r *renewal) warnOfDifferences(b *hostbundle.Bundle, paths []string) {
	if !bytes.Equal(r.text, b.Config.Content) {
		paths = append(paths, r.Config)
	}
	if len(paths) > 0 {
		r.warn("these files differ from the bundle's, and are kept: %s. To take them, run kuberelay renew --with-config with a new bundle",
			strings.Join(paths, ", "))
	}
	for _, u := range Users(r.cfg) {
		if u.File != "" && !r.bundled[u.File] {
			r.warn("the bundle lacks the user %s, but without --with-config this host keeps the user and %s", u.Name, u.File)
		}
	}
}

// takesConfig reports whether the bundle's configuration replaces this host's.
func (r *renewal) takesConfig() bool { return r.cfg != r.old }

// takeUnderSameCA takes the certificates of a bundle whose CA this host trusts.
func (r *renewal) takeUnderSameCA(ctx context.Context, b *hostbundle.Bundle, bundled map[string]hostbundle.File) error {
	caFile := filepath.Join(r.dir, authority.CertFile)
	trusted, err := authority.ReadChain(caFile)
	if err != nil {
		return fmt.Errorf("%s: %w", caFile, err)
	}
	if !slices.ContainsFunc(trusted, leafOf(bundled[caFile].Content).Equal) {
		return fmt.Errorf("the bundle is from another installation: its CA is not in %s. If you have replaced this installation's CA, add --new-authority", caFile)
	}
	if r.WithConfig {
		if r.behind {
			return r.refuseOlder()
		}
		if r.cfg, err = r.nextConfiguration(ctx, b); err != nil {
			return err
		}
	}
	return r.takeCertificates(bundled, trusted)
}

// put creates a new file in the configuration's directory at once. An existing file is replaced by commit.
func (r *renewal) put(f hostbundle.File) { r.files = append(r.files, putFile(&r.change, r.dir, f)...) }

// nextConfiguration returns this host's configuration if it has an edit, and otherwise the bundle's. It fails if this
// host lacks the files or the ports that the bundle's needs.
func (r *renewal) nextConfiguration(ctx context.Context, b *hostbundle.Bundle) (*config.Configuration, error) {
	next, err := config.Parse(b.Config.Content, r.Config)
	if err != nil {
		return nil, unusableConfiguration(err)
	}
	if r.hasEdit(r.Config) {
		r.keep(r.Config)
		r.Kept.Clients = r.findOtherUsers(next)
		return r.old, nil
	}
	if err := checkNeededFiles(b, r.cfg.Host); err != nil {
		return nil, err
	}
	held := ports(r.cfg)
	for i := range next.Listeners {
		l := &next.Listeners[i]
		if port, isTCP := portOf(l.Address); !isTCP || held[port] != "" {
			continue
		}
		warnings, err := checkAvailable(ctx, l.Address)
		if err != nil {
			return nil, fmt.Errorf("the new listener %s cannot have its address on this host: %w: stop what uses the port, or choose another on the host with the CA key",
				l.Name, err)
		}
		r.Warnings = append(r.Warnings, warnings...)
	}
	r.Warnings = append(r.Warnings, next.AbsentUsers()...)
	return next, nil
}

// takeConfiguration replaces the configuration file, after the files that it names.
func (r *renewal) takeConfiguration(text []byte) {
	contexts, warnings := localContexts(r.siblings, r.old, r.cfg, r.ForClients)
	r.files = append(r.files, contexts...)
	r.Warnings = append(r.Warnings, warnings...)
	if !bytes.Equal(r.text, text) {
		backup := filepath.Base(r.Config) + ".before"
		if private(r.Config) {
			r.change.Private = append(r.change.Private, filepath.Join(r.dir, backup))
		}
		r.put(hostbundle.File{Name: backup, Secret: private(r.Config), Content: r.text})
		r.files = append(r.files, filechange.Replacement{Path: r.Config, Content: text})
		r.Changes = append(r.Changes, r.Config+" is the bundle's; its previous content is in "+backup)
	}
	if added := clientsOnlyIn(r.cfg, r.old); added != nil {
		r.Changes = append(r.Changes, "clients added: "+strings.Join(added, ", "))
	}
	if removed := clientsOnlyIn(r.old, r.cfg); removed != nil {
		r.Changes = append(r.Changes, "clients removed: "+strings.Join(removed, ", "))
	}
}

// clientsOnlyIn lists all clients of one configuration that the other lacks.
func clientsOnlyIn(one, other *config.Configuration) (names []string) {
	shared := make(map[string]bool, len(other.Clients))
	for i := range other.Clients {
		shared[other.Clients[i].Name] = true
	}
	for i := range one.Clients {
		if name := one.Clients[i].Name; !shared[name] {
			names = append(names, name)
		}
	}
	return names
}
