package setup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/install/hostupdate"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// A bundle has all that its receiver needs to take over from the sender, except the CA key. A host serves without
// these parts, so it installs them last, and a failure is only a warning.

// addRecord adds the record of the users' certificates.
func addRecord(b *hostbundle.Bundle) (warnings []string) {
	var err error
	if b.Certificates, err = issued.Export(b.ConfigDirectory, b.Author.Host); err != nil {
		return []string{"the other hosts get an incomplete record of certificates: " + message.OneLine(err.Error())}
	}
	return nil
}

// takeRecord adds the bundle's certificates to the record in a directory.
func takeRecord(b *hostbundle.Bundle, dir string) (warnings []string) {
	if b.Certificates == nil { // the field is optional
		return nil
	}
	if err := issued.Import(dir, b.Certificates); err != nil {
		return []string{"this host's record of certificates is incomplete, so it could not revoke all of them after a takeover: " +
			message.OneLine(err.Error())}
	}
	return nil
}

// prepareTakeover installs those parts of a bundle whose other files are in place.
func (r *renewal) prepareTakeover(b *hostbundle.Bundle) {
	r.Warnings = append(r.Warnings, takeRecord(b, r.dir)...)
	if r.WithConfig {
		r.takePeers(b)
		r.dropUnsentStarts(b)
	}
	if !r.behind {
		r.saveUpdate(b)
	}
	if b.Report && !r.Kept.IsEmpty() {
		r.Report = r.Kept.Encode()
	}
}

// takePeers replaces the peers in the host file, except those that the sender has never had. It keeps no host that is
// known to be removed, because that must get no secrets after a takeover.
func (r *renewal) takePeers(b *hostbundle.Bundle) {
	known := admin.Status{RemovedHosts: r.RemovedHosts}
	peers := b.Host().Peers
	if !b.Report { // nobody has asked this host for removals, and the bundle may be old
		peers = hostupdate.Targets(b.Host(), known)
	}
	for _, own := range hostupdate.Targets(r.old.Host, known) {
		isReplaced := slices.ContainsFunc(peers, func(p config.HostPeer) bool { return p.Address == own.Address })
		isFull := len(peers) >= gossip.MaxPeers
		if isReplaced || isFull || r.overwrite || r.sent.Hosts[own.Name].Includes(r.own.Hosts[own.Name]) {
			continue
		}
		r.Kept.Peers = append(r.Kept.Peers, own)
		delete(r.sent.Hosts, own.Name)
		if i := slices.IndexFunc(peers, func(p config.HostPeer) bool { return p.Name == own.Name }); i >= 0 {
			peers[i] = own
		} else {
			peers = append(peers, own)
		}
	}
	if r.replacePeers(peers) {
		for name, sent := range r.sent.Hosts {
			r.own.Hosts[name] = r.merged(r.own.Hosts[name], sent)
		}
	}
}

// replacePeers reports whether the host file has the given peers now.
func (r *renewal) replacePeers(peers []config.HostPeer) bool {
	own := r.cfg.Host
	if slices.Equal(own.Peers, peers) {
		return true
	}
	// The sender has to be first: see [ProbableKeyHolder]. Entries that are in place keep their comments.
	var inPlace, names []string
	for _, p := range own.Peers {
		if len(inPlace) < len(peers) && peers[len(inPlace)].Name == p.Name {
			inPlace = append(inPlace, p.Name)
		}
	}
	for _, p := range peers {
		names = append(names, p.Name)
	}
	list := strings.Join(names, ", ")
	if len(peers) == 0 {
		list = "no other host"
	}
	misplaced := func(p config.HostPeer) bool { return !slices.Contains(inPlace, p.Name) }
	if _, err := editPeers(own.Path, misplaced, peers...); err != nil {
		r.warn("cannot update the peers in %s: %v. Before this host takes over, make them %s", own.Path, err, list)
		return false
	}
	r.Changes = append(r.Changes, fmt.Sprintf("%s lists %s", own.Path, list))
	return true
}
