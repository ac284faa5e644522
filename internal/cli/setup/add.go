package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// AddOptions say which host to add.
type AddOptions struct {
	// Config is the path of this host's configuration file.
	Config string
	// Name is the new host's DNS name or IP address. Address is where peers reach it; if empty, Name is resolved.
	Name, Address string
	// Replace allows the name of an existing host, which keeps its address unless Address is set.
	Replace bool
	// Known has the names of the hosts that the running process knows: true for a member of the
	// installation, and false for a host that was removed.
	Known map[string]bool
	// Print gets the bundle. If it fails, nothing is changed.
	Print func([]byte) error
}

// Added says which host was added.
type Added struct {
	Host     *config.Host
	Warnings []string
	// Proxies are the egress proxies in the clusters' kubeconfigs. The new host uses them too.
	Proxies []EgressProxy
}

// Add makes the bundle for a new host, and adds the host to this host's peers.
func Add(ctx context.Context, o AddOptions) (r Added, err error) {
	if o.Config, err = filepath.Abs(o.Config); err != nil {
		return r, err
	}
	unlock, err := lockClusters(ctx, o.Config)
	if err != nil {
		return r, err
	}
	defer unlock()
	text, cfg, err := readHostConfiguration(o.Config)
	if err != nil {
		return r, err
	}
	a, err := o.loadCA(cfg)
	if err != nil {
		return r, err
	}
	if r.Host, err = resolveHost(ctx, o.Name, cmp.Or(o.Address, o.earlierAddress(cfg.Host)), false); err != nil {
		return r, err
	}
	others, err := o.otherPeers(cfg.Host, r.Host)
	if err != nil {
		return r, err
	}
	b := &bundle{
		Name: r.Host.Name, Address: r.Host.Address, Peers: []bundlePeer{{cfg.Host.Name, cfg.Host.Address}},
		ConfigDirectory: filepath.Dir(o.Config), RunDirectory: directoryOf(cfg.Admin.ControlSocket),
		LogDirectory: directoryOf(cfg.Audit.File), StateDirectory: directoryOf(cfg.StateFile),
		Config: bundleFile{
			Name: filepath.Base(o.Config), Secret: private(o.Config), Content: text,
		},
		HostFile: filepath.Base(cfg.HostFile),
	}
	for _, p := range others {
		b.Peers = append(b.Peers, bundlePeer(p))
	}
	if err := errors.Join(b.addCertificates(cfg, a, r.Host), b.addFiles(cfg, a)); err != nil {
		return r, err
	}
	r.Warnings = b.warnings()
	if o.Replace && !o.isMember(cfg.Host, r.Host) {
		r.Warnings = append(r.Warnings, fmt.Sprintf("there was no host %s to replace, so it was added: if the name is mistyped, run kuberelay hosts remove %[1]s",
			r.Host.Name))
	}
	r.Proxies = EgressProxies(cfg)
	if o.Address == "" && o.earlierAddress(cfg.Host) != "" {
		if current, err := resolveHost(ctx, o.Name, "", false); err == nil && current.Address != r.Host.Address {
			r.Warnings = append(r.Warnings, fmt.Sprintf("%s keeps the address %s, although its name now leads to %s: if the host has moved, add --address=%[3]s",
				current.Name, r.Host.Address, current.Address))
		}
	}
	encoded, err := b.encode()
	if err != nil {
		return r, err
	}
	undo, err := editPeers(cfg.Host.Path, o.removed, r.Host)
	if err != nil {
		return r, err
	}
	if err := o.Print(encoded); err != nil {
		return r, errors.Join(err, undo())
	}
	return r, nil
}

// readHostConfiguration is like readConfiguration, but fails if the configuration has no host file.
func readHostConfiguration(path string) ([]byte, *config.Configuration, error) {
	text, cfg, err := readConfiguration(path)
	if err == nil && cfg.Host == nil {
		err = fmt.Errorf("%s is for a single machine: prepare it for further hosts with kuberelay init --host=NAME%s, where NAME is this machine's",
			path, dirFlag(path))
	}
	return text, cfg, err
}

// dirFlag returns the flag that kuberelay init needs to find a configuration file, with a space before it.
func dirFlag(file string) string {
	dir := filepath.Dir(file)
	if dir == packagedDirectory {
		return ""
	}
	return " --dir=" + message.ShellWord(dir)
}

// loadCA loads the CA from the configuration file's directory. It fails if this host cannot add hosts.
func (o *AddOptions) loadCA(cfg *config.Configuration) (*authority.Authority, error) {
	a, err := authority.Load(filepath.Dir(o.Config))
	switch {
	case errors.Is(err, authority.ErrNoKey) && len(cfg.Host.Peers) > 0 && !o.removed(cfg.Host.Peers[0]):
		err = fmt.Errorf("%w: run this command on %s, or wherever kuberelay init was run; if that host is lost, restore the key from your backup",
			err, cfg.Host.Peers[0].Name)
	case errors.Is(err, authority.ErrNoKey):
		err = fmt.Errorf("%w: restore it from your backup, or run this command on the host that has it", err)
	case err == nil && len(cfg.Host.Directories) > 0:
		err = fmt.Errorf("this host joined with another directory than %s, which the configuration names: add hosts on one that has its files there",
			cfg.Host.Directories[0].From)
	}
	return a, err
}

// readConfiguration reads a configuration file, but not its secrets, which may belong to another user.
func readConfiguration(path string) ([]byte, *config.Configuration, error) {
	text, err := strictyaml.ReadFile(path)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the configuration: %w", err)
	}
	cfg, err := config.Parse(text, path)
	return text, cfg, err
}

// earlierAddress returns the address with which the host was added before, or "" if it is new or was
// removed. Resolving its name again could give another address, such as a router's.
func (o *AddOptions) earlierAddress(own *config.Host) string {
	for _, p := range own.Peers {
		if p.Name == canonicalName(o.Name) && !o.removed(p) {
			return p.Address
		}
	}
	return ""
}

// removed reports whether an operator has removed a peer from the installation.
func (o *AddOptions) removed(p config.HostPeer) bool {
	member, known := o.Known[(&config.Host{Name: p.Name}).Node()]
	return known && !member
}

// otherPeers returns this host's peers, without removed hosts and the added one. It fails if the added
// host's name or address conflicts with an existing host.
func (o *AddOptions) otherPeers(own, added *config.Host) ([]config.HostPeer, error) {
	switch {
	case added.Name == own.Name || added.Node() == own.Node() || added.Address == own.Address:
		return nil, fmt.Errorf("%s (%s) has the name or address of this host: name the new host", added.Name, added.Address)
	case isLoopback(added.Address) != isLoopback(own.Address):
		return nil, fmt.Errorf("%s and this host cannot reach each other at %s and %s: give the new host's address with --address, or correct this host's in %s",
			added.Name, added.Address, own.Address, own.Path)
	}
	var others []config.HostPeer
	for _, p := range own.Peers {
		if o.removed(p) {
			continue
		}
		switch {
		case p.Name == added.Name:
			// It is replaced.
		case p.Address == added.Address:
			return nil, fmt.Errorf("%s is the address of the host %s: remove that host first with kuberelay hosts remove, or give another address with --address",
				p.Address, p.Name)
		default:
			others = append(others, p)
		}
	}
	if o.isMember(own, added) && !o.Replace {
		return nil, fmt.Errorf("the name %s is taken by a host of the installation: choose another name, or add --replace to write a new bundle for that host", added.Name)
	}
	return others, nil
}

// isMember reports whether the installation already has a host with the name of the added one.
func (o *AddOptions) isMember(own, added *config.Host) bool {
	listed := slices.ContainsFunc(own.Peers, func(p config.HostPeer) bool { return p.Name == added.Name && !o.removed(p) })
	return listed || o.Known[added.Node()] || o.Known[added.Name]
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

// name returns a file's name in the bundle, and false if the file is outside the configuration's directory.
func (b *bundle) name(path string) (string, bool) {
	name, err := filepath.Rel(b.ConfigDirectory, path)
	return name, err == nil && filepath.IsLocal(name)
}

// has reports whether the bundle contains a file, or lists it for the operator to provide.
func (b *bundle) has(path string) bool {
	name, _ := b.name(path)
	return slices.Contains(b.Needs, path) || slices.ContainsFunc(b.Files, func(f bundleFile) bool { return f.Name == name })
}

// addCertificates issues the new host's certificates. If this host's certificate is from an external CA,
// its paths go into b.Needs, for the operator to provide.
func (b *bundle) addCertificates(cfg *config.Configuration, a *authority.Authority, h *config.Host) error {
	for _, c := range hostCertificates(cfg) {
		if b.has(c.certFile) {
			continue
		}
		certName, certInside := b.name(c.certFile)
		keyName, keyInside := b.name(c.keyFile)
		ours := certInside && keyInside && certName != keyName && !b.has(c.keyFile)
		if ours {
			chain, err := authority.ReadChain(c.certFile)
			if err != nil {
				return fmt.Errorf("%s: %w", c.certFile, err)
			}
			ours = a.Issued(chain[0])
			if !ours && !c.relay {
				ours = authority.SelfSigned(chain[0])
			}
		}
		if !ours {
			b.Needs = append(b.Needs, slices.Compact([]string{c.certFile, c.keyFile})...)
			continue
		}
		pair, err := c.issue(a, h)
		if err != nil {
			return err
		}
		b.Files = append(b.Files, bundleFile{Name: certName, Content: pair.Certificate},
			bundleFile{Name: keyName, Secret: true, Content: pair.Key})
	}
	return nil
}

// addFiles adds the files that are the same on all hosts.
func (b *bundle) addFiles(cfg *config.Configuration, a *authority.Authority) error {
	keyLine := bytes.Split(a.Pair().Key, []byte("\n"))[2] // the first line of base64 is mostly the same in all keys
	paths := append(sharedFiles(cfg), filepath.Join(b.ConfigDirectory, authority.CertFile))
	if record := filepath.Join(b.ConfigDirectory, portsFile); fileExists(record) {
		paths = append(paths, record)
	}
	for _, path := range paths {
		name, inside := b.name(path)
		if path == "" || b.has(path) {
			continue
		}
		if !inside {
			b.Needs = append(b.Needs, path)
			continue
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return fmt.Errorf("cannot read a file that the configuration names: %w", err)
		}
		if len(bytes.TrimSpace(content)) == 0 && containsFile(verbatimFiles(cfg), path) {
			return fmt.Errorf("%s is empty, and would replace the other host's copy: restore it first, for example from that host", path)
		}
		if name == authority.KeyFile || bytes.Contains(content, keyLine) {
			return fmt.Errorf("the configuration names %s, which has the CA key, and that key is never put into a bundle: use another file", path)
		}
		if pemcert.HasKey(content) && isOnlyCAFile(cfg, path) {
			if containsFile(clusterCAFiles(cfg), path) {
				return fmt.Errorf("%s is a cluster's CA file, and also contains a private key, which the new host must not get: "+
					"remove the key from that file, here and on all other hosts", path)
			}
			content = pemcert.Extract(content)
		}
		b.Files = append(b.Files, bundleFile{Name: name, Secret: private(path), Content: content})
	}
	return nil
}

var loopbackServer = regexp.MustCompile(`server"?: *"?https://(127\.[\d.]+|localhost|\[::1\])[:/\s"]`)

// warnings returns what the operator has to do on the new host.
func (b *bundle) warnings() (all []string) {
	for _, path := range b.Needs {
		if isFromSystemd(path) {
			all = append(all, fmt.Sprintf("%s is not in the bundle: pass it to the new host's service with LoadCredential=", path))
			continue
		}
		all = append(all, fmt.Sprintf("%s is not in the bundle: put the new host's own file at that path before you run kuberelay join", path))
	}
	for _, f := range b.Files {
		if embedsCAKey(f.Content) {
			all = append(all, fmt.Sprintf("%s has a private key in certificate-authority-data, and the bundle contains it: remove the key on all hosts", f.Name))
		}
		if !isLoopback(b.Address) && loopbackServer.Match(f.Content) {
			all = append(all, fmt.Sprintf("%s names an API server at a loopback address: unless the new host has one there too, change the address on all hosts", f.Name))
		}
	}
	return all
}
