package setup

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
)

// fromBundle takes the certificates, the tokens and the missing files from a bundle. With
// WithConfig, it also takes the configuration, and the other files that differ.
func (r *renewal) fromBundle(ctx context.Context) error {
	b, err := readBundle(r.Bundle)
	if err != nil {
		return err
	}
	if r.cfg.Host == nil || r.cfg.Host.Name != b.Name {
		return fmt.Errorf("the bundle is for the host %q, and %s is not that host's: write one for this host with kuberelay hosts add --replace",
			b.Name, r.Config)
	}
	r.received = b
	bundled := make(map[string]bundleFile) // by path; entries are removed as they are handled
	for _, f := range b.Files {
		f.Content = r.cfg.Host.Expand(f.Content) // a kubeconfig names other files
		bundled[filepath.Join(r.dir, f.Name)] = f
		r.bundled = append(r.bundled, filepath.Join(r.dir, f.Name))
	}
	if r.NewAuthority {
		err = r.takeCA(bundled)
	} else {
		err = r.takeUnderSameCA(ctx, b, bundled)
	}
	if err != nil {
		return err
	}
	certificates := len(r.files)
	for i := range r.cfg.Clusters {
		if err := r.takeCluster(ctx, &r.cfg.Clusters[i], bundled); err != nil {
			return err
		}
	}
	var kept []string
	for _, f := range b.Files {
		path := filepath.Join(r.dir, f.Name)
		f, left := bundled[path]
		if !left {
			continue
		}
		current, _ := os.ReadFile(path) // a file that cannot be read is reported when it is replaced
		switch {
		case !fileExists(path):
			r.put(f)
			r.created = append(r.created, replacement{path, f.Content})
			r.Changes = append(r.Changes, path+" is new")
		case bytes.Equal(current, f.Content):
			// The file is up to date.
		case slices.Contains(tokenFiles(r.cfg), path):
			r.takeToken(path, string(current), string(f.Content))
		case r.WithConfig, usercred.IsFile(path):
			r.put(f)
			r.Changes = append(r.Changes, path+" is the bundle's")
		case !slices.ContainsFunc(r.files, func(next replacement) bool { return next.path == path }):
			// The file is not among those that a new CA replaces.
			kept = append(kept, path)
		}
	}
	if r.WithConfig {
		r.takeConfiguration(b.Config.Content)
	} else if !bytes.Equal(r.text, b.Config.Content) {
		kept = append(kept, r.Config)
	}
	// The certificates mark a bundle as installed. Replace them last, so that an interrupted renewal can be
	// repeated with the same bundle.
	r.files = slices.Concat(r.files[certificates:], r.files[:certificates])
	if len(kept) > 0 {
		r.warn("these files differ from the bundle's, and are kept: %s. To take them, run kuberelay renew --with-config with a new bundle",
			strings.Join(kept, ", "))
	}
	for _, u := range Users(r.cfg) {
		if u.File != "" && !r.WithConfig && !slices.Contains(r.bundled, u.File) {
			r.warn("the bundle lacks the user %s, but without --with-config this host keeps the user and %s", u.Name, u.File)
		}
	}
	if h := r.cfg.Host; h.Address != b.Address {
		r.warn("the bundle is for the address %s, and %s keeps %s: if this host has moved, change it there, and restart kuberelay",
			b.Address, h.Path, h.Address)
	}
	return r.disk.failure()
}

// takeToken replaces an operator's token with the bundle's, unless only that one has expired. A longer
// lifetime is no reason to keep a token, which may have been revoked.
func (r *renewal) takeToken(path, current, token string) {
	if next := claimsOf(token); next.expired() && current != "" && !claimsOf(current).expired() {
		r.warn("%s is kept, because the bundle's token %s: renew that on the host with the CA key", path, describeExpiry(next.expires()))
		return
	}
	r.replaceToken(path, token)
}

// takeUnderSameCA takes the certificates of a bundle whose CA this host trusts.
func (r *renewal) takeUnderSameCA(ctx context.Context, b *bundle, bundled map[string]bundleFile) error {
	caFile := filepath.Join(r.dir, authority.CertFile)
	trusted, err := authority.ReadChain(caFile)
	if err != nil {
		return fmt.Errorf("%s: %w", caFile, err)
	}
	if !slices.ContainsFunc(trusted, leafOf(bundled[caFile].Content).Equal) {
		return fmt.Errorf("the bundle is from another installation: its CA is not in %s. If you have replaced this installation's CA, add --new-authority", caFile)
	}
	if r.WithConfig {
		if err := r.checkHistory(b); err != nil {
			return err
		}
		if r.cfg, err = r.usableConfiguration(ctx, b); err != nil {
			return err
		}
	}
	return r.takeCertificates(bundled, trusted)
}

// put creates a new file in the configuration's directory at once. An existing file is replaced by commit.
func (r *renewal) put(f bundleFile) { r.files = append(r.files, r.disk.put(r.dir, f)...) }

// takeCertificates installs this host's certificates and keys, unless another CA issued them.
func (r *renewal) takeCertificates(bundled map[string]bundleFile, trusted []*x509.Certificate) error {
	var installed error // returned only if no certificate is new: an interrupted run may have installed some
	changes := len(r.Changes)
	for _, c := range hostCertificates(r.cfg) {
		chain := bundled[c.certFile]
		key := bundled[c.keyFile]
		delete(bundled, c.certFile)
		delete(bundled, c.keyFile)
		current, _ := os.ReadFile(c.certFile) // a damaged file is replaced
		next := leafOf(chain.Content)
		old := leafOf(current)
		inBundle := chain.Content != nil && key.Content != nil
		fromOtherCA := old.Raw != nil && !issuedBy(old, trusted)
		switch {
		case !inBundle || fromOtherCA:
			r.warn(externalCAWarning, c.certFile, describeExpiry(old.NotAfter))
		case !r.NewAuthority && (next.Equal(old) || next.NotBefore.Before(old.NotBefore)): // --new-authority may be repeated
			installed = fmt.Errorf("the bundle is not newer than %s: write a new one with kuberelay hosts add --replace %s",
				c.certFile, r.cfg.Host.Name)
			if !next.Equal(old) {
				return installed
			}
		default:
			r.put(key)
			r.put(chain)
			r.warnOfMissingNames(c, next)
			r.Changes = append(r.Changes, c.certFile+" "+describeExpiry(next.NotAfter))
		}
	}
	if len(r.Changes) == changes {
		return installed
	}
	return nil
}

// usableConfiguration returns the bundle's configuration, if this host has the files and the ports
// that it needs.
func (r *renewal) usableConfiguration(ctx context.Context, b *bundle) (*config.Configuration, error) {
	next, err := config.Parse(b.Config.Content, r.Config)
	if err != nil {
		return nil, unusableConfiguration(err)
	}
	if err := b.checkNeededFiles(r.cfg.Host); err != nil {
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
	contexts, warnings := localContexts(r.Config, r.old, r.cfg, r.ForClients)
	r.files = append(r.files, contexts...)
	r.Warnings = append(r.Warnings, warnings...)
	if !bytes.Equal(r.text, text) {
		backup := filepath.Base(r.Config) + ".before"
		if private(r.Config) {
			r.disk.private = append(r.disk.private, filepath.Join(r.dir, backup))
		}
		r.put(bundleFile{Name: backup, Secret: private(r.Config), Content: r.text})
		r.files = append(r.files, replacement{r.Config, text})
		r.Changes = append(r.Changes, r.Config+" is the bundle's; its previous content is in "+backup)
	}
	if added := clientsOnlyIn(r.cfg, r.old); added != "" {
		r.Changes = append(r.Changes, "clients added: "+added)
	}
	if removed := clientsOnlyIn(r.old, r.cfg); removed != "" {
		r.Changes = append(r.Changes, "clients removed: "+removed)
	}
}

// clientsOnlyIn lists all clients of one configuration that the other lacks.
func clientsOnlyIn(one, other *config.Configuration) string {
	shared := make(map[string]bool, len(other.Clients))
	for i := range other.Clients {
		shared[other.Clients[i].Name] = true
	}
	var names []string
	for i := range one.Clients {
		if name := one.Clients[i].Name; !shared[name] {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}
