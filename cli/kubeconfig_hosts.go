package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
)

// hostsTimeout bounds the request for the list of peers. A kubeconfig also works without that list.
const hostsTimeout = 3 * time.Second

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
	status, err := statusOf(ctx, c.Admin.ControlSocket)
	if err != nil {
		return urls, []string{
			fmt.Sprintf("cannot ask for the other hosts (%v): kuberelay proxy will learn them from this one", err),
		}
	}
	for _, p := range status.Peers {
		if url := p.Services[l.Name]; url != "" && !p.Self && p.State != admin.PeerRemoved {
			urls = append(urls, url)
		}
	}
	return urls, nil
}

func statusOf(ctx context.Context, socket string) (admin.Status, error) {
	if socket == "" {
		return admin.Status{}, errors.New("the configuration has no admin.controlSocket")
	}
	ctx, cancel := context.WithTimeout(ctx, hostsTimeout)
	defer cancel()
	client := admin.NewClient(socket)
	defer client.Close()
	return client.Status(ctx)
}
