package peering

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// ErrRemoved is why a host that an operator has removed serves nobody.
var ErrRemoved = errors.New("this host was removed from the installation: stop it (docs/hosts.md#remove-a-host), or run kuberelay hosts remove --undo HOST")

var errNoGossip = &admin.InvalidError{Err: errors.New("this host has no peers, because its configuration has no gossip section")}

// Added is a host that an operator has added to the installation. It may never have joined.
type Added struct {
	// Node is the host's gossip name, Name the name by which clients reach it, and Address its IP address.
	Node, Name, Address string
}

// Remove takes a host out of the installation, or undoes its removal. The decision does not wait for a first
// contact with a peer, because the removed host may be the only one. The caller holds the lock on decisions, and
// calls [Mesh.Follow] afterwards.
func (d *directory) Remove(host string, on bool, added []Added) (done admin.HostRemoval, err error) {
	if d == nil {
		return done, errNoGossip
	}
	i, running, err := d.removalOf(host, on, added)
	if err != nil {
		return done, err
	}
	if i.Name == "" {
		return admin.HostRemoval{Name: host, Unchanged: true}, nil
	}
	i.On = on
	if i, err = d.gossip.Decide(i); err != nil {
		return done, err
	}
	return admin.HostRemoval{RemovedHost: removedHost(i), Running: running}, nil
}

// removalOf returns the removal decision for the host that an operator has named, and whether that host is
// running. When asked to undo a removal that does not exist, it returns the zero Decision.
func (d *directory) removalOf(host string, on bool, added []Added) (i gossip.Decision, running bool, err error) {
	all, alive := d.removable(added)
	if !on {
		all = d.removed()
	}
	found := matching(all, host)
	if len(found) == 0 { // a removal can be repeated, to see who has applied it
		found = matching(d.removed(), host)
	}
	switch {
	case len(found) > 1:
		return i, false, &admin.InvalidError{Err: fmt.Errorf("%s can mean several hosts: use one of the names %s",
			host, strings.Join(namesOf(found), ", "))}
	case len(found) == 0 && on:
		return i, false, &admin.NotFoundError{Kind: "host", Name: host, Have: namesOf(all)}
	case len(found) == 0:
		return i, false, nil
	case on && alive[found[0].Name] && net.ParseIP(hostPart(host)) != nil && !hasName(found[0], hostPart(host)):
		// The address may be that host's name from before it was renamed.
		return i, false, &admin.InvalidError{Err: fmt.Errorf(
			"no host is named %s, so nothing was removed. It is the address of the running host %s: to remove that host, give its name",
			host, found[0].Name)}
	case on && len(all) == 1 && found[0].Name == all[0].Name:
		return i, false, &admin.InvalidError{Err: fmt.Errorf("%s is the only host of the installation: stop it instead", all[0].Name)}
	}
	return found[0], alive[found[0].Name], nil
}

// removable returns a removal decision for each host that is not removed yet: this host, its peers, and the
// added hosts and configured peers that were never reached. alive tells, by name, which hosts are running.
func (d *directory) removable(added []Added) (all []gossip.Decision, alive map[string]bool) {
	s := d.gossip.Snapshot()
	alive = map[string]bool{d.name: true}
	if !d.IsRemoved() {
		all = append(all, gossip.Removal(d.name, s.Address, d.ownServices()))
	}
	for _, p := range s.Peers {
		alive[p.Name] = p.State == gossip.PeerAlive
		if !p.Removed {
			all = append(all, gossip.Removal(p.Name, p.Address, p.Services))
		}
	}
	for _, a := range added {
		address := withHost(s.Address, a.Address)
		if len(matching(slices.Concat(all, d.removed()), a.Node))+len(matching(all, address)) == 0 {
			all = append(all, gossip.Removal(a.Node, address, d.servicesAt(a.Name)))
		}
	}
	for _, address := range s.Missing {
		if len(matching(slices.Concat(all, d.removed()), address)) == 0 {
			all = append(all, gossip.Removal(address, address, nil))
		}
	}
	return all, alive
}

// servicesAt returns the URLs that the named host would advertise with this host's configuration.
func (d *directory) servicesAt(name string) map[string]string {
	services := map[string]string{}
	for listener, own := range d.ownServices() {
		services[listener] = urlAt(own, name)
	}
	return services
}

// urlAt replaces the host in an advertised URL.
func urlAt(advertised, host string) string {
	return "https://" + withHost(strings.TrimPrefix(advertised, "https://"), host)
}

// withHost replaces the host in an address whose port is optional.
func withHost(address, host string) string {
	_, port, _ := net.SplitHostPort(address)
	return strings.TrimSuffix(net.JoinHostPort(host, port), ":")
}

// matching returns the removal whose host is named text. If there is none, it returns the removals in which
// text matches an address or URL, either whole or as its host part.
func matching(all []gossip.Decision, text string) []gossip.Decision {
	if at := slices.IndexFunc(all, func(i gossip.Decision) bool { return hasName(i, text) }); at >= 0 {
		return all[at : at+1]
	}
	return slices.DeleteFunc(slices.Clone(all), func(i gossip.Decision) bool {
		return !slices.ContainsFunc(strings.Fields(i.Addresses), func(address string) bool {
			return address == text || strings.EqualFold(hostPart(address), text)
		})
	})
}

// hostPart returns the host of a URL or of HOST:PORT, and any other text as it is.
func hostPart(address string) string {
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		return u.Hostname()
	}
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// hasName reports whether text is the name of a removal's host. In gossip, a host that is named by an IPv6
// address has dashes for colons.
func hasName(i gossip.Decision, text string) bool {
	return strings.EqualFold(i.Name, text) || strings.EqualFold(i.Name, strings.ReplaceAll(text, ":", "-"))
}

func namesOf(all []gossip.Decision) (names []string) {
	for _, i := range all {
		names = append(names, i.Name)
	}
	return names
}

func removedHost(i gossip.Decision) admin.RemovedHost {
	return admin.RemovedHost{Name: i.Name, URLs: hosts.Clean(strings.Fields(i.Addresses)), At: i.At, By: i.By}
}

// noteRemovals caches the active removals in decided, for readers that must not wait for a lock.
func (d *directory) noteRemovals(decided []gossip.Decision) {
	removals := slices.DeleteFunc(slices.Clone(decided), func(i gossip.Decision) bool { return i.Kind != gossip.Remove || !i.On })
	slices.SortFunc(removals, func(a, b gossip.Decision) int { return cmp.Compare(b.Counter, a.Counter) })
	d.removals.Store(&removals)
}

// removed returns the removals that are in effect, the latest first.
func (d *directory) removed() []gossip.Decision {
	if d == nil || d.removals.Load() == nil {
		return nil
	}
	return *d.removals.Load()
}

func (d *directory) ownServices() map[string]string {
	if services := d.services.Load(); services != nil {
		return *services
	}
	return nil
}

// IsRemoved reports whether an operator has removed this host. It takes no lock.
func (d *directory) IsRemoved() bool {
	return slices.ContainsFunc(d.removed(), func(i gossip.Decision) bool { return i.Name == d.name })
}
