package daemon

import (
	"context"
	"time"
)

// Reload reads the configuration file again and puts it into force, as a whole or not at all. It
// returns a description of each change. Parts that have not changed go on undisturbed, and open
// requests that are no longer allowed end. The audit log and the certificates are reopened even if
// the configuration is rejected. Gossip keys that would cut off a peer are refused.
//
// Reload writes an audit event, as the control socket does for its commands.
func (d *Daemon) Reload(ctx context.Context) (changed []string, err error) {
	return d.reloader.reloadAndAudit(ctx)
}

// Drain takes an API server out of use, or puts it back, on all hosts that gossip.
// Watches and followed logs there end at their next frame boundary and begin again
// elsewhere; other requests go on. With a state file, the decision survives a restart. After
// an error that says "applied", the decision is in effect on this host, but is not saved or
// not sent to the peers.
func (d *Daemon) Drain(cluster, upstream string, on bool) error {
	_, err := d.decisions.enforcer.Drain(cluster, upstream, on)
	return err
}

// Revoke refuses a client's requests on all hosts that gossip, ends its open requests, and returns
// their number. client names a client, one person as CLIENT/PERSON, or one client credential as in
// [identify.Identity.ID]. It can also be a token: see [identify.Directory.NameOfToken]. If until is zero,
// the revocation lasts until [Daemon.Unrevoke]. It is an error if the name cannot match anyone. For other
// errors, see [Daemon.Drain].
func (d *Daemon) Revoke(client string, until time.Time, reason string) (ended int, err error) {
	return d.decisions.revocations.Revoke(client, until, reason)
}

// Unrevoke lifts a client's revocation, on all hosts that gossip.
func (d *Daemon) Unrevoke(client string) error {
	return d.decisions.revocations.Lift(client)
}
