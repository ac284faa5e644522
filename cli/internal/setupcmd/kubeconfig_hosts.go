package setupcmd

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/hostupdate"
)

// knownHosts returns the URLs of a listener on this host and on its peers, and a note if the
// process cannot be asked. A peer that is down is listed: a kubeconfig outlasts an outage.
func knownHosts(ctx context.Context, c *config.Configuration, l *config.Listener) (urls, notes []string) {
	if l.AdvertiseURL == "" {
		return nil, nil
	}
	urls = []string{l.AdvertiseURL}
	if !c.Gossip.Enabled() {
		return urls, nil
	}
	status, err := statusWithRemovals(ctx, c)
	if err != nil {
		notes = []string{fmt.Sprintf("cannot ask for the other hosts (%v): kuberelay proxy will learn them from this one", err)}
	}
	for _, p := range status.Peers {
		if url := p.Services[l.Name]; url != "" && !p.Self && p.State != admin.PeerRemoved {
			urls = append(urls, url)
		}
	}
	if c.Host == nil {
		return urls, notes
	}
	// A host that is off, or lacks the listener until its update, has not said where it serves that.
	for _, p := range hostupdate.Targets(c.Host, status) {
		if url := urlAtPeer(l.AdvertiseURL, c.Host, p); url != "" && !hostupdate.Advertises(p, status, l.Name) && !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	return urls, notes
}

// urlAtPeer returns what an advertiseURL with {host} or {address} is on another host; "" for any other URL.
func urlAtPeer(advertised string, own *config.Host, p config.HostPeer) string {
	for _, pair := range [][2]string{{own.Name, p.Name}, {own.Address, p.Address}} {
		here := net.JoinHostPort(pair[0], "")
		there := net.JoinHostPort(pair[1], "")
		if port, found := strings.CutPrefix(advertised, "https://"+here); found {
			return "https://" + there + port
		}
		if strings.TrimSuffix(advertised, "/")+":" == "https://"+here {
			return "https://" + strings.TrimSuffix(there, ":")
		}
	}
	return ""
}
