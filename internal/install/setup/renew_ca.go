package setup

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"sync"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// A new CA replaces several files, one after the other: the CA's key, this host's
// certificates, the other files that trust the CA, and last the CA's certificate. After
// an interruption, the key and the certificate therefore do not match, so that nothing can be issued,
// and formerCAs finds both the old CA and the one that was half installed.

// formerCAs returns the CAs that a new one replaces, the installation's own first.
func (r *renewal) formerCAs() ([]*x509.Certificate, error) {
	file := filepath.Join(r.dir, authority.CertFile)
	trusted, err := authority.ReadChain(file)
	if err != nil {
		return nil, fmt.Errorf("cannot tell which CA to replace, which is the first in %s: %w", file, err)
	}
	former := trusted[:1:1] // an operator has added the others
	for _, c := range configdir.HostCertificates(r.cfg) {
		if chain, err := authority.ReadChain(c.CertFile); err == nil && len(chain) > 1 && authority.Generated(chain[1].Subject) {
			former = append(former, chain[1])
		}
	}
	return former, nil
}

func issuedBy(c *x509.Certificate, authorities []*x509.Certificate) bool {
	return slices.ContainsFunc(authorities, func(a *x509.Certificate) bool { return c.CheckSignatureFrom(a) == nil })
}

// fromNewCA creates a CA on this host, and issues the host's certificates with new
// keys: whoever has stolen the CA's key may have those, too. It does not need the old key,
// which may be gone with its host.
func (r *renewal) fromNewCA() error {
	if h := r.cfg.Host; h != nil && len(h.Directories) > 0 {
		return fmt.Errorf("this host joined with another directory than %s, so it cannot write bundles: create the CA on a host that has its files there, and name a bundle here",
			h.Directories[0].From)
	}
	former, err := r.formerCAs()
	if err != nil {
		return err
	}
	a, err := authority.New()
	if err != nil {
		return err
	}
	keyFile := filepath.Join(r.dir, authority.KeyFile)
	if !filestate.Exists(keyFile) {
		r.change.File(keyFile, a.Pair().Key, 0o600, false)
	} else {
		r.files = append(r.files, filechange.Replacement{Path: keyFile, Content: a.Pair().Key})
	}
	r.Changes = append(r.Changes, keyFile+" is the new CA key: back it up")
	for _, c := range configdir.HostCertificates(r.cfg) {
		chain, err := authority.ReadChain(c.CertFile)
		if err != nil {
			return fmt.Errorf("%s: %w", c.CertFile, err)
		}
		if !issuedBy(chain[0], former) || c.CertFile == c.KeyFile {
			r.warn(externalCAWarning, c.CertFile, describeExpiry(chain[0].NotAfter))
			continue
		}
		pair, err := a.Reissue(r.withCurrentNames(c, chain[0]), Lifetime)
		if err != nil {
			return err
		}
		r.files = append(r.files, filechange.Replacement{Path: c.KeyFile, Content: pair.Key})
		r.addCertificate(c.CertFile, pair.Certificate)
	}
	if err := r.trustSuccessor(leafOf(a.Pair().Certificate), former); err != nil {
		return err
	}
	return r.change.Failure()
}

// takeCA replaces this host's CA and certificates with those of a bundle.
func (r *renewal) takeCA(bundled map[string]hostbundle.File) error {
	former, err := r.formerCAs()
	if err != nil {
		return err
	}
	successor := leafOf(bundled[filepath.Join(r.dir, authority.CertFile)].Content)
	if isValid(former[0]) && !isValid(successor) {
		return fmt.Errorf("nothing was changed, because the bundle's CA %s. If the sender's was wrong, first run kuberelay renew --new-authority there again",
			describeInvalid(successor))
	}
	if successor.NotBefore.Before(former[0].NotBefore) && !r.replacesOwnCA() {
		return fmt.Errorf("the bundle's CA is older than this host's, and may be the stolen one: write a new bundle with kuberelay hosts add --replace %s, "+
			"on the host where kuberelay renew --new-authority was last run without a bundle", r.cfg.Host.Name)
	}
	if err := r.takeCertificates(bundled, former); err != nil {
		return err
	}
	keyFile := filepath.Join(r.dir, authority.KeyFile)
	if filestate.Exists(keyFile) && !successor.Equal(former[0]) {
		r.warn("%s is the key of the former CA: delete it", keyFile)
	}
	return r.trustSuccessor(successor, former)
}

// replacesOwnCA reports whether the sender has had this host's CA, and has replaced it with one that this host has never
// had. The order of their dates then shows only that a clock was wrong.
func (r *renewal) replacesOwnCA() bool {
	path := filepath.Join(r.dir, authority.CertFile)
	own := r.ownLog(path)
	sent := r.sent.Files[authority.CertFile]
	return sent.HasContent(own.Last().Hash) && sent.Includes(own) && !own.HasContent(sent.Last().Hash)
}

// trustSuccessor puts a new CA in place of the former ones, in every file of this host that
// trusts them. Other CAs stay.
func (r *renewal) trustSuccessor(successor *x509.Certificate, former []*x509.Certificate) error {
	own := filepath.Join(r.dir, authority.CertFile)
	paths := []string{r.cfg.Gossip.Relay.CAFile}
	for i := range r.cfg.Listeners {
		if t := r.cfg.Listeners[i].TLS; t != nil {
			paths = append(paths, t.ClientCAFile)
			if t.ClientCRLFile != "" {
				r.warn("%s needs a revocation list for each CA that the listener %s trusts: add one for the new CA, or its certificates are refused and kuberelay does not start again",
					t.ClientCRLFile, r.cfg.Listeners[i].Name)
			}
		}
	}
	slices.Sort(paths)
	paths = slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return path == "" || filestate.SameFile(path, own) })
	r.trustInKubeconfig(successor, former)
	for _, path := range append(paths, own) {
		text, err := textfile.Read(path)
		if err != nil {
			return fmt.Errorf("cannot tell whether a file trusts the former CA: %w", err)
		}
		if next, trusted := withSuccessor(text, successor, former); trusted {
			r.files = append(r.files, filechange.Replacement{Path: path, Content: next})
			r.Changes = append(r.Changes, fmt.Sprintf("%s has the new CA, whose SHA-256 is %x",
				path, sha256.Sum256(successor.Raw)))
		}
	}
	return nil
}

// trustInKubeconfig updates the kubeconfig of this machine's users, if there is one.
func (r *renewal) trustInKubeconfig(successor *x509.Certificate, former []*x509.Certificate) {
	path := filepath.Join(r.dir, configdir.ClientKubeconfig)
	k, err := kubeconfigfile.Load(path)
	if err != nil {
		return // it is one of the kubeconfigs that the operator has to replace
	}
	changed := false
	for _, c := range k.Clusters {
		if next, trusted := withSuccessor(c.CertificateAuthorityData, successor, former); trusted {
			c.CertificateAuthorityData = next
			changed = true
		}
	}
	if text, err := clientcmd.Write(*k); err == nil && changed {
		r.files = append(r.files, filechange.Replacement{Path: path, Content: text})
		r.Changes = append(r.Changes, path+" trusts the new CA")
	}
}

var pemCertificate = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?s)-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----[ \t\r]*\n?`)
})

// withSuccessor rewrites a PEM bundle: it puts successor first, and drops every certificate that has a
// former CA's key. Comments and other blocks stay. trusted reports whether the bundle had such a
// certificate, or the successor.
func withSuccessor(text []byte, successor *x509.Certificate, former []*x509.Certificate) (next []byte, trusted bool) {
	replaced := func(c *x509.Certificate) bool {
		return c.Equal(successor) || slices.ContainsFunc(former, func(f *x509.Certificate) bool {
			return bytes.Equal(f.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo)
		})
	}
	others := pemCertificate().ReplaceAllFunc(text, func(block []byte) []byte {
		if slices.ContainsFunc(pemcert.Parse(block), replaced) {
			return nil
		}
		return block
	})
	next = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: successor.Raw})
	return append(next, others...), len(others) < len(text)
}
