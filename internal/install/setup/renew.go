package setup

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
)

// RenewOptions say what to renew.
type RenewOptions struct {
	// Config is the path of this host's configuration file.
	Config string
	// Bundle is what [Add] has printed for this host, and has its new certificates and tokens. If it
	// is nil, the CA on this host issues the certificates. It is read under the lock, so it must not block.
	Bundle io.Reader
	// WithConfig also takes the configuration from Bundle, and all files that it names.
	WithConfig bool
	// ForClients is as in [Options]. WithConfig needs it, and so does a repair of the local users' kubeconfig.
	ForClients func(*config.Configuration) ([]byte, error)
	// TrustFor returns the CA and the tls-server-name that a kubeconfig needs to reach a listener at a host. A nil
	// CA selects the system's.
	TrustFor func(_ *config.Configuration, _ *config.Listener, host string) (ca []byte, serverName string, _ error)
	// Admin is an administrator's kubeconfig, with which tokens are requested; nil: none are.
	// Context is its context; "": the current one.
	Admin   clientcmd.ClientConfig
	Context string
	// SelfSigned allows a listener's self-signed certificate to be replaced, although its clients
	// then need a new kubeconfig.
	SelfSigned bool
	// NewAuthority replaces the installation's CA with the CA in Bundle or, if Bundle is nil, with a newly
	// created CA. It cannot be combined with WithConfig or SelfSigned.
	NewAuthority bool
	// RemovedHosts are those that this host knows of. With WithConfig, it keeps none of them among its peers.
	RemovedHosts []admin.RemovedHost
}

// Renewed says what was renewed.
type Renewed struct {
	// Changes has a line for each file that was replaced, created or deleted.
	Changes []string
	// Warnings say what was not renewed, and what is left to do.
	Warnings []string
	// Failures name the certificates, tokens and CAs that could not be renewed, and the remedies. The rest is
	// renewed all the same, and kuberelay renew exits with 1.
	Failures []string
	// Kept is what a bundle has not replaced, because its sender has never had it. That is a failure too.
	Kept history.Kept
	// Report is Kept for a sender that explains it to the operator; nil for a bundle that was passed by hand.
	Report []byte
}

// externalCAWarning is the warning about a certificate of another CA.
const externalCAWarning = "%s %s, and was not written by kuberelay: renew it with the CA that issued it, and replace the file"

// renewal is the state of [Renew]. It collects the replacements, and commit installs them together.
type renewal struct {
	Renewed
	RenewOptions
	text     []byte                // the configuration file before the renewal
	old      *config.Configuration // text, parsed
	cfg      *config.Configuration // old, or the bundle's configuration
	dir      string                // the configuration file's directory
	siblings *configdir.Siblings
	change   filechange.Change
	files    []filechange.Replacement
	created  []filechange.Replacement // the new files of a bundle, which are in place already
	received *hostbundle.Bundle       // nil without a bundle
	bundled  map[string]bool          // the paths of all files of a bundle, and of the damaged ones that it lacks
	comparison

	servers     map[string]*api.Cluster // by cluster name, with the renewed CAs
	needsBundle bool                    // this host lacks the CA's key
}

// Renew replaces the certificates and tokens that init or join has written, and then repairs the local users'
// kubeconfig. A running kuberelay reads the new files by itself. After an error, the files and the cluster are
// as they were, or the error says what is left. A renewal that was killed can be repeated.
func Renew(ctx context.Context, o RenewOptions) (_ Renewed, err error) {
	e, err := editConfig(ctx, o.Config)
	if err != nil {
		return Renewed{}, err
	}
	defer e.Unlock() // a bundle has its own record of versions
	if err := e.Siblings.CheckNotCopy("replace the certificates and tokens of both"); err != nil {
		return Renewed{}, err
	}
	o.Config = e.ConfigPath
	r := &renewal{RenewOptions: o, dir: e.Path, text: e.OldText, old: e.Old, cfg: e.Old, siblings: e.Siblings, change: *e.Change}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.change.Undo())
		}
	}()
	switch {
	case o.Bundle != nil:
		err = r.fromBundle(ctx)
	case o.NewAuthority:
		err = r.fromNewCA()
	default:
		err = r.fromCA()
	}
	if err != nil {
		return Renewed{}, err
	}
	untried, err := tryBundled(ctx, r.cfg, slices.Concat(r.files, r.created))
	if err != nil {
		return Renewed{}, err
	}
	r.Warnings = append(r.Warnings, untried...)
	if r.received != nil {
		r.change.BeforeRename = configdir.NoteAuthor(e.ConfigPath, r.received.Author)
	}
	switch {
	case o.Admin != nil:
		err = r.fromKubeconfig(ctx)
	case o.Bundle != nil, r.needsBundle: // a bundle has the token, too
		err = r.commit()
	default:
		r.warnOfTokens(ctx)
		err = r.commit()
	}
	if err != nil {
		return r.Renewed, err
	}
	if r.received != nil {
		r.prepareTakeover(r.received)
	}
	r.repairLocalKubeconfig(ctx)
	// With certificates from another CA, an update of a host may rightly change nothing.
	if len(r.Changes) == 0 && !o.WithConfig {
		return r.Renewed, r.nothingRenewed()
	}
	return r.Renewed, nil
}

// nothingRenewed returns the error of a renewal without changes. The warnings and failures are its reasons.
func (r *renewal) nothingRenewed() error {
	var reasons []error
	for _, reason := range slices.Concat(r.Warnings, r.Failures) {
		reasons = append(reasons, errors.New(reason))
	}
	return errors.Join(append(reasons, errors.New("nothing was renewed"))...)
}

func (r *renewal) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// fail records what the renewal should have replaced, but cannot. The renewal continues with the rest.
func (r *renewal) fail(format string, args ...any) {
	r.Failures = append(r.Failures, fmt.Sprintf(format, args...))
}

// commit puts the new files into place.
func (r *renewal) commit() error {
	if len(r.Changes) == 0 {
		return nil
	}
	if err := r.change.Replace(r.files); err != nil || r.Bundle == nil || r.behind {
		return err
	}
	var deletion configdir.Deletion
	var warnings []string
	if r.takesConfig() {
		deletion, warnings = deleteUnused(r.siblings, r.old, r.cfg, r.mayDelete)
	} else {
		unused := unusedUserCredentials(r.dir, slices.AppendSeq(configdir.SharedFiles(r.cfg), maps.Keys(r.bundled)))
		deletion, warnings = r.siblings.DeleteFiles(r.old, unused, r.mayDelete)
	}
	for _, path := range deletion.Deleted {
		r.Changes = append(r.Changes, path+" is deleted")
	}
	for _, path := range deletion.Undecided {
		r.fail("%s is not deleted: move the copies of %s to another directory, and update this host again", path, r.Config)
	}
	r.Warnings = append(r.Warnings, warnings...)
	return nil
}

// fromCA renews the certificates with the CA on this host. They keep their keys, so
// a certificate and its key match at every moment.
func (r *renewal) fromCA() error {
	a, err := authority.Load(r.dir)
	if err != nil && !errors.Is(err, authority.ErrNoKey) {
		return err
	}
	if _, err := os.Lstat(filepath.Join(r.dir, authority.CertFile)); err == nil && a == nil && r.cfg.Host != nil {
		r.warn("%v, so the certificates need a bundle. On the host with the CA key, %s",
			authority.ErrNoKey, HowToUpdate(r.cfg.Host))
		r.needsBundle = true
		return nil
	}
	for _, c := range configdir.HostCertificates(r.cfg) {
		chain, err := authority.ReadChain(c.CertFile)
		if err != nil {
			return fmt.Errorf("%s: %w", c.CertFile, err)
		}
		old := chain[0]
		switch selfSigned := !c.Relay && c.CertFile != c.KeyFile && authority.SelfSigned(old); {
		case selfSigned && !r.SelfSigned:
			r.warn("%s is self-signed, and %s. Kubeconfigs trust that very certificate: to replace it, add --replace-self-signed, and hand out new kubeconfigs",
				c.CertFile, describeExpiry(old.NotAfter))
			continue
		case selfSigned:
			if a == nil {
				if a, err = createCA(&r.change, r.dir); err != nil {
					return err
				}
			}
			r.trustCA(old, a)
		case a == nil || !a.Issued(old) || c.CertFile == c.KeyFile:
			r.warn(externalCAWarning, c.CertFile, describeExpiry(old.NotAfter))
			continue
		}
		renewed, err := a.Renew(r.withCurrentNames(c, old), Lifetime)
		if err != nil {
			return err
		}
		r.addCertificate(c.CertFile, renewed)
	}
	return nil
}

// trustCA makes the users' kubeconfig trust the CA, in addition to a self-signed
// certificate that is about to be replaced.
func (r *renewal) trustCA(old *x509.Certificate, a *authority.Authority) {
	path := filepath.Join(r.dir, configdir.ClientKubeconfig)
	r.warn("copies of %s, and other kubeconfigs that trust the self-signed certificate, no longer work: print new ones with kuberelay kubeconfig, and restart the programs that use them", path)
	k, err := kubeconfigfile.Load(path)
	if err != nil {
		return // the warning says what to do
	}
	trusted := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: old.Raw})
	changed := false
	for _, c := range k.Clusters {
		if bytes.Contains(c.CertificateAuthorityData, trusted) {
			c.CertificateAuthorityData = slices.Concat(a.Pair().Certificate, c.CertificateAuthorityData)
			changed = true
		}
	}
	if text, err := clientcmd.Write(*k); err == nil && changed {
		r.files = append(r.files, filechange.Replacement{Path: path, Content: text})
		r.Changes = append(r.Changes, path+" trusts the installation's CA")
	}
}

func (r *renewal) addCertificate(path string, chain []byte) {
	r.files = append(r.files, filechange.Replacement{Path: path, Content: chain})
	r.Changes = append(r.Changes, path+" "+describeExpiry(leafOf(chain).NotAfter))
}

// leafOf returns the first certificate in PEM text, or an empty certificate.
func leafOf(text []byte) *x509.Certificate {
	if block, _ := pem.Decode(text); block != nil {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			return c
		}
	}
	return new(x509.Certificate)
}

// describeExpiry describes an expiry; the zero time means never.
func describeExpiry(t time.Time) string {
	if t.IsZero() {
		return "does not expire"
	}
	if t.Before(time.Now()) {
		return "expired on " + t.UTC().Format(time.DateOnly)
	}
	return "is valid until " + t.UTC().Format(time.DateOnly)
}
