package hostupdate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const (
	// agreementTimeout is how long gossip may take to tell that a host has reloaded.
	agreementTimeout = 15 * time.Second
	pollInterval     = 100 * time.Millisecond
)

// awaitAgreement waits until the hosts that are in contact have this host's configuration.
func (u *Update) awaitAgreement(ctx context.Context, hosts []config.HostPeer) error {
	deadline := time.Now().Add(agreementTimeout)
	for {
		status, err := u.Process.Status(ctx)
		if err != nil {
			return fmt.Errorf("cannot tell whether the hosts agree: %w", err)
		}
		differences := differencesOf(hosts, status)
		switch {
		case differences == nil:
			u.reportAgreement(hosts, status)
			return nil
		case !time.Now().Before(deadline):
			return fmt.Errorf("%w\nRun kuberelay doctor on each host that differs", differences)
		}
		select {
		case <-ctx.Done():
			return errors.New("interrupted before the hosts agreed: see kuberelay status")
		case <-time.After(pollInterval):
		}
	}
}

func differencesOf(hosts []config.HostPeer, s admin.Status) error {
	var all []error
	for _, p := range hosts {
		peer, _ := livePeer(p, s)
		if text := configdiff.FromPeer(s, peer, time.Now()); text != "" {
			all = append(all, errors.New(message.OneLine(text)))
		}
	}
	return errors.Join(all...)
}

func (u *Update) reportAgreement(hosts []config.HostPeer, s admin.Status) {
	var agreeing []config.HostPeer
	for _, p := range hosts {
		if _, live := livePeer(p, s); live {
			agreeing = append(agreeing, p)
		} else {
			fmt.Fprintf(u.Err, "warning: %s has taken its files, but is not in contact with this host, so the two were not compared: see kuberelay status\n", p.Name)
		}
	}
	if len(agreeing) > 0 {
		fmt.Fprintf(u.Out, "This host agrees with %s.\n", namesOf(agreeing))
	}
}
