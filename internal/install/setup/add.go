package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/text/message"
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
	// LeftOut describes the damaged files that the bundle lacks. That is a failure.
	LeftOut []string
	// Proxies are the egress proxies in the clusters' kubeconfigs. The new host uses them too.
	Proxies []EgressProxy
	// OthersLackIt is true if the installation has further hosts, which do not list the new one yet.
	OthersLackIt bool
}

// Add makes the bundle for a new host, and adds the host to this host's peers.
func Add(ctx context.Context, o AddOptions) (r Added, err error) {
	if o.Config, err = filepath.Abs(o.Config); err != nil {
		return r, err
	}
	unlock, err := configdir.Lock(ctx, o.Config)
	if err != nil {
		return r, err
	}
	defer unlock()
	text, cfg, err := readHostConfiguration(o.Config)
	if err != nil {
		return r, err
	}
	a, err := loadCA(o.Config, cfg.Host, slices.DeleteFunc(slices.Clone(cfg.Host.Peers), o.removed))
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
	if err := checkPeerLimit(cfg, r.Host, len(others)); err != nil {
		return r, err
	}
	r.OthersLackIt = len(others) > 0 && !o.isMember(cfg.Host, r.Host)
	if own := (config.HostPeer{Name: cfg.Host.Name, Address: cfg.Host.Address}); !o.removed(own) {
		others = slices.Insert(others, 0, own)
	}
	files := hostFiles{o.Config, text, cfg}
	b, leftOut, err := files.collectBundle(a, r.Host, others)
	if err != nil {
		return r, err
	}
	if !o.Replace && slices.ContainsFunc(b.Damaged, isNeededToJoin) {
		return r, errors.New("no host was added: " + strings.Join(leftOut, "\n"))
	}
	siblings := configdir.FindSiblings(ctx, o.Config, cfg)
	if err := cmp.Or(checkContexts(b, cfg), checkStarts(b), siblings.CheckNotCopy("send it to another host")); err != nil {
		return r, err
	}
	r.LeftOut = leftOut
	addServers(b, o.Config, cfg)
	r.Warnings = append(newHostWarnings(b), addRecord(b)...)
	if _, known := o.Known[r.Host.Node()]; o.Replace && !known && !o.isMember(cfg.Host, r.Host) {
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
	undo, err := editPeers(cfg.Host.Path, o.removed, config.HostPeer{Name: r.Host.Name, Address: r.Host.Address})
	if err != nil {
		return r, err
	}
	saved, _ := history.Read(b.ConfigDirectory) // addHistory warns
	r.Warnings = append(r.Warnings, addHistory(b, files, siblings.Running)...)
	encoded, err := b.Encode()
	if err == nil {
		err = o.Print(encoded)
	}
	if err != nil {
		saveRecord(b.ConfigDirectory, configdir.SecretsOwner(o.Config, cfg), recordOf(b), saved) // if it fails, so has addHistory
		return r, errors.Join(err, undo())
	}
	return r, nil
}

// isNeededToJoin reports whether a new host cannot do without a file. One user's credential concerns only that user.
func isNeededToJoin(name string) bool { return name != configdir.PortsFile && !usercred.IsFile(name) }

// readHostConfiguration is like readConfiguration, but fails if the configuration has no host file.
func readHostConfiguration(path string) ([]byte, *config.Configuration, error) {
	text, cfg, err := configdir.ReadConfig(path)
	if err == nil && cfg.Host == nil {
		err = fmt.Errorf("%s is for a single machine: prepare it for further hosts with kuberelay init --host=NAME%s, where NAME is this machine's",
			path, dirFlag(path))
	}
	return text, cfg, err
}

// dirFlag returns the flag that kuberelay init needs to find a configuration file, with a space before it.
func dirFlag(file string) string {
	dir := filepath.Dir(file)
	if dir == configdir.PackagedDirectory {
		return ""
	}
	return " --dir=" + message.ShellWord(dir)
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

// checkPeerLimit refuses a host that would make gossip.peers too long. others is the number of further peers that
// stay in the host file.
func checkPeerLimit(cfg *config.Configuration, added *config.Host, others int) error {
	if !cfg.Gossip.Enabled() {
		return nil
	}
	configured := len(cfg.Gossip.Peers) - len(cfg.Host.Peers) // loading has added those of the host file
	if configured+others < gossip.MaxPeers {
		return nil
	}
	return fmt.Errorf("cannot add %s: a host can have at most %d peers, and %s lists %d, besides %d in gossip.peers: "+
		"remove a host first with kuberelay hosts remove", added.Name, gossip.MaxPeers, cfg.Host.Path, others, configured)
}

// isMember reports whether the installation already has a host with the name of the added one.
func (o *AddOptions) isMember(own, added *config.Host) bool {
	listed := slices.ContainsFunc(own.Peers, func(p config.HostPeer) bool { return p.Name == added.Name && !o.removed(p) })
	return listed || o.Known[added.Node()] || o.Known[added.Name]
}
