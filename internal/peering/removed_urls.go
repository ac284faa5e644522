package peering

import (
	"maps"
	"slices"

	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// RemovedURLs returns the URLs to which the proxies of a listener must send nothing; nil only without gossip. A URL
// that another host has taken over is not among them. RemovedURLs takes no lock.
func (d *directory) RemovedURLs(listener string) []string {
	if d == nil {
		return nil
	}
	urls := d.urlsOfRemovals(d.ownServices()[listener])
	inUse := func(services map[string]string) {
		urls = slices.DeleteFunc(urls, func(u string) bool { return slices.Contains(slices.Collect(maps.Values(services)), u) })
	}
	if !d.IsRemoved() {
		inUse(d.ownServices())
	}
	peers, _ := d.Peers()
	for _, p := range peers {
		inUse(p.Services)
	}
	return urls[:min(len(urls), hosts.Max)]
}

// urlsOfRemovals returns the URLs of the removed hosts. own is the URL of one of this host's listeners, or "".
// The URLs with its port come first, because a report may not have room for all. They are included even if
// a removal had no room for them.
func (d *directory) urlsOfRemovals(own string) []string {
	samePort := []string{}
	var others []string
	for _, removal := range d.removed() {
		for _, recorded := range removedHost(removal).URLs {
			counterpart := urlAt(own, hostPart(recorded))
			noRoom := own != "" && len(removal.Addresses)+1+len(counterpart) > wire.MaxAddresses
			if (recorded == counterpart || noRoom) && !slices.Contains(samePort, counterpart) {
				samePort = append(samePort, counterpart)
			}
			if recorded != counterpart {
				others = append(others, recorded)
			}
		}
	}
	return append(samePort, others...)
}
