package hostupdate

import (
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Targets returns the peers in a host file that are not removed.
func Targets(own *config.Host, s admin.Status) []config.HostPeer {
	return slices.DeleteFunc(slices.Clone(own.Peers), func(p config.HostPeer) bool { return isRemoved(p, s) })
}

// nodeOf returns the gossip name of a host that has no nodeName.
func nodeOf(p config.HostPeer) string { return (&config.Host{Name: p.Name}).Node() }

// addressOf returns the IP address at which a host gossips.
func addressOf(p admin.PeerStatus) string {
	host, _, _ := net.SplitHostPort(p.Address) // gossip addresses have a port
	return host
}

// servesAs reports whether one of a host's URLs has the given name. That identifies a host with a nodeName.
func servesAs(urls []string, name string) bool {
	return slices.ContainsFunc(urls, func(text string) bool {
		u, err := url.Parse(text)
		return err == nil && strings.EqualFold(u.Hostname(), name)
	})
}

// isHost reports whether a peer in the status is the given entry of the host file.
func isHost(known admin.PeerStatus, p config.HostPeer) bool {
	return known.Name == nodeOf(p) || servesAs(slices.Collect(maps.Values(known.Services)), p.Name)
}

// Advertises reports whether an entry of the host file has told its peers the URL of a listener.
func Advertises(p config.HostPeer, s admin.Status, listener string) bool {
	return slices.ContainsFunc(s.Peers, func(known admin.PeerStatus) bool { return isHost(known, p) && known.Services[listener] != "" })
}

func isRemoved(p config.HostPeer, s admin.Status) bool {
	return slices.ContainsFunc(s.RemovedHosts, func(r admin.RemovedHost) bool { return removes(r, p) })
}

func removes(r admin.RemovedHost, p config.HostPeer) bool {
	return r.Name == nodeOf(p) || servesAs(r.URLs, p.Name)
}

// ListedName returns the name that a removed host has in a host file, or its gossip name if the file lacks it.
func ListedName(own *config.Host, r admin.RemovedHost) string {
	for _, p := range own.Peers {
		if removes(r, p) {
			return p.Name
		}
	}
	return r.Name
}

// livePeer returns the status of a host that is in contact with this one.
func livePeer(p config.HostPeer, s admin.Status) (_ admin.PeerStatus, found bool) {
	for _, known := range s.Peers {
		if !known.Self && known.State == admin.PeerAlive && isHost(known, p) {
			return known, true
		}
	}
	return admin.PeerStatus{}, false
}

// choose returns the targets with the given names, or all if there are no names.
func choose(own *config.Host, s admin.Status, names []string) (chosen []config.HostPeer, _ error) {
	targets := Targets(own, s)
	if len(names) == 0 {
		return targets, nil
	}
	for _, name := range names {
		i := slices.IndexFunc(targets, func(p config.HostPeer) bool { return hasName(p, name) })
		if i < 0 {
			return nil, fmt.Errorf("no host was updated: %s", whyNoTarget(own, s, name))
		}
		if !slices.Contains(chosen, targets[i]) {
			chosen = append(chosen, targets[i])
		}
	}
	return chosen, nil
}

func hasName(p config.HostPeer, name string) bool {
	return strings.EqualFold(p.Name, name) || strings.EqualFold(nodeOf(p), name)
}

func whyNoTarget(own *config.Host, s admin.Status, name string) string {
	named := config.HostPeer{Name: strings.ToLower(name)}
	switch {
	case hasName(config.HostPeer{Name: own.Name}, name):
		return fmt.Sprintf("%q is this host: name another, or none to update all", name)
	case isRemoved(named, s):
		return fmt.Sprintf("%q was removed from the installation, so it gets no secrets", name)
	}
	var others []string
	for _, p := range Targets(own, s) {
		others = append(others, p.Name)
	}
	if len(others) == 0 {
		others = []string{"no other host"}
	}
	return fmt.Sprintf("there is no host %q in %s, which lists %s. To add a host, use kuberelay hosts add",
		name, own.Path, message.List(others))
}

// unlisted returns the hosts that are not removed, and that the host file lacks.
func unlisted(own *config.Host, s admin.Status) []admin.PeerStatus {
	return slices.DeleteFunc(slices.Clone(s.Peers), func(known admin.PeerStatus) bool {
		listed := slices.ContainsFunc(own.Peers, func(p config.HostPeer) bool { return isHost(known, p) })
		return known.Self || known.State == admin.PeerRemoved || listed
	})
}
