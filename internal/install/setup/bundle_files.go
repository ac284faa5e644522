package setup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

// emptyBundle returns a bundle for no host yet, which has only the configuration. text is the content of that file,
// and cfg its parsed form.
func emptyBundle(configPath string, text []byte, cfg *config.Configuration) *hostbundle.Bundle {
	return &hostbundle.Bundle{
		ConfigDirectory: filepath.Dir(configPath), RunDirectory: directoryOf(cfg.Admin.ControlSocket),
		LogDirectory: directoryOf(cfg.Audit.File), StateDirectory: directoryOf(cfg.StateFile),
		Config:   hostbundle.File{Name: filepath.Base(configPath), Secret: private(configPath), Content: text},
		HostFile: filepath.Base(cfg.HostFile),
	}
}

// collectBundle collects the files for the host h, whose peers are given. leftOut describes the damaged files.
func (f hostFiles) collectBundle(a *authority.Authority, h *config.Host, peers []config.HostPeer) (_ *hostbundle.Bundle, leftOut []string, _ error) {
	b := emptyBundle(f.path, f.text, f.cfg)
	b.Author = operator.Current().At(f.cfg.Host.Node())
	b.Name = h.Name
	b.Address = h.Address
	for _, p := range peers {
		b.Peers = append(b.Peers, hostbundle.Peer(p))
	}
	d := findDamage(f.path, f.cfg)
	err := errors.Join(addCertificates(b, f.cfg, a, h), addFiles(b, f.cfg, a, d))
	for _, name := range b.Damaged {
		if path := filepath.Join(b.ConfigDirectory, name); d[path] != nil {
			leftOut = append(leftOut, d.describe(path))
		}
	}
	return b, leftOut, err
}

// checkStarts returns an error if the bundle lacks the record of starting clusters, because that is damaged. A receiver
// of v0.15.0 would delete its good copy.
func checkStarts(b *hostbundle.Bundle) error {
	if !slices.Contains(b.Damaged, configdir.StartsFile) {
		return nil
	}
	_, err := readStarts(b.ConfigDirectory)
	return err
}

func directoryOf(path string) string {
	if !filepath.IsAbs(path) { // none, or standard output
		return ""
	}
	return filepath.Dir(path)
}

// private reports whether a file is not world-readable.
func private(path string) bool {
	info, err := os.Stat(path)
	return err != nil || info.Mode().Perm()&0o004 == 0
}

// addCertificates issues the new host's certificates. If this host's certificate is from an external CA,
// its paths go into b.Needs, for the operator to provide.
func addCertificates(b *hostbundle.Bundle, cfg *config.Configuration, a *authority.Authority, h *config.Host) error {
	for _, c := range configdir.HostCertificates(cfg) {
		if b.Has(c.CertFile) {
			continue
		}
		certName, certInside := b.NameOf(c.CertFile)
		keyName, keyInside := b.NameOf(c.KeyFile)
		ours := certInside && keyInside && certName != keyName && !b.Has(c.KeyFile)
		if ours {
			chain, err := authority.ReadChain(c.CertFile)
			if err != nil {
				return fmt.Errorf("%s: %w", c.CertFile, err)
			}
			ours = a.Issued(chain[0])
			if !ours && !c.Relay {
				ours = authority.SelfSigned(chain[0])
			}
		}
		if !ours {
			b.Needs = append(b.Needs, slices.Compact([]string{c.CertFile, c.KeyFile})...)
			continue
		}
		pair, err := c.Issue(a, h)
		if err != nil {
			return err
		}
		b.Files = append(b.Files, hostbundle.File{Name: certName, Content: pair.Certificate},
			hostbundle.File{Name: keyName, Secret: true, Content: pair.Key})
	}
	return nil
}

// addFiles adds the files that are the same on all hosts, except damaged ones. a is nil if the bundle will not be sent.
func addFiles(b *hostbundle.Bundle, cfg *config.Configuration, a *authority.Authority, d damage) error {
	hasKey := func([]byte) bool { return false }
	if a != nil {
		keyLine := bytes.Split(a.Pair().Key, []byte("\n"))[2] // the first line of base64 is mostly the same in all keys
		hasKey = func(content []byte) bool { return bytes.Contains(content, keyLine) }
	}
	added := map[string]bool{"": true}
	withKeys := configdir.VerbatimFiles(cfg)
	for _, c := range configdir.HostCertificates(cfg) {
		added[c.CertFile] = b.Has(c.CertFile)
		added[c.KeyFile] = b.Has(c.KeyFile)
		withKeys = append(withKeys, c.KeyFile)
	}
	needsKey := filestate.NewSet(withKeys)
	unsendable := d.unsendable(b.ConfigDirectory, cfg)
	for _, path := range configdir.BundledPaths(b.ConfigDirectory, cfg) {
		name, inside := b.NameOf(path)
		if added[path] {
			continue
		}
		added[path] = true
		if !inside {
			b.Needs = append(b.Needs, path)
			continue
		}
		if unsendable[path] {
			leaveOut(b, name)
			continue
		}
		content, err := bounded.ReadFile(path)
		if err != nil {
			return fmt.Errorf("cannot read a file that the configuration names: %w", err)
		}
		if name == authority.KeyFile || hasKey(content) {
			return fmt.Errorf("the configuration names %s, which has the CA key, and that key is never put into a bundle: use another file", path)
		}
		if pemcert.HasKey(content) && !needsKey.Contains(path) {
			if containsFile(configdir.ClusterCAFiles(cfg), path) {
				return fmt.Errorf("%s is a cluster's CA file, and also contains a private key, which the new host must not get: "+
					"remove the key from that file, here and on all other hosts", path)
			}
			content = pemcert.Extract(content)
		}
		if content, err = withKeptContext(cfg, path, content); err != nil {
			return err
		}
		b.Files = append(b.Files, hostbundle.File{Name: name, Secret: private(path), Content: content})
	}
	return nil
}

// leaveOut lists a damaged file. A receiver has to have its own copy, unless it can serve without that file.
func leaveOut(b *hostbundle.Bundle, name string) {
	b.Damaged = append(b.Damaged, name)
	if name != configdir.PortsFile && name != configdir.StartsFile {
		b.Needs = append(b.Needs, filepath.Join(b.ConfigDirectory, name))
	}
}

var loopbackServer = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`server"?: *"?https://(127\.[\d.]+|localhost|\[::1\])[:/\s"]`)
})

// newHostWarnings returns what the operator has to do on the new host.
func newHostWarnings(b *hostbundle.Bundle) (all []string) {
	for _, path := range b.ForeignNeeds() {
		if isFromSystemd(path) {
			all = append(all, fmt.Sprintf("%s is not in the bundle: pass it to the new host's service with LoadCredential=", path))
			continue
		}
		all = append(all, fmt.Sprintf("%s is not in the bundle: put the new host's own file at that path before you run kuberelay join", path))
	}
	return append(all, contentWarnings(b)...)
}

// contentWarnings returns what is wrong with the bundle's files.
func contentWarnings(b *hostbundle.Bundle) (all []string) {
	for _, f := range b.Files {
		if embedsCAKey(f.Content) {
			all = append(all, fmt.Sprintf("%s has a private key in certificate-authority-data, and the bundle contains it: remove the key on all hosts", f.Name))
		}
		if !isLoopback(b.Address) && loopbackServer().Match(f.Content) {
			all = append(all, fmt.Sprintf("%s names an API server at a loopback address: unless each host has one there, change the address on all hosts", f.Name))
		}
	}
	return all
}

// embedsCAKey reports whether text is a kubeconfig with a private key in a certificate-authority-data field.
func embedsCAKey(text []byte) bool {
	k, err := clientcmd.Load(text)
	if err != nil {
		return false
	}
	for _, cluster := range k.Clusters {
		if pemcert.HasKey(cluster.CertificateAuthorityData) {
			return true
		}
	}
	return false
}

// containsFile is for a single question. A loop needs its own [filestate.Set].
func containsFile(paths []string, path string) bool { return filestate.NewSet(paths).Contains(path) }
