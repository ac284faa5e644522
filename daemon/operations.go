package daemon

import "time"

// Drain takes an API server out of use, or puts it back, on all hosts that gossip.
// Watches and followed logs there end at their next frame boundary and begin again
// elsewhere; other requests go on. With a state file, the decision survives a restart. After
// an error that says "applied", the decision is in effect on this host, but is not saved or
// not sent to the peers.
func (d *Daemon) Drain(cluster, upstream string, on bool) error {
	_, err := d.enforcer.Drain(cluster, upstream, on)
	return err
}

// Revoke refuses the requests of a client, of one person as CLIENT/PERSON, or with one piece
// of evidence as [identify.Identity.ID] has it, from now on, on all hosts that gossip, and ends
// its open requests, whose number it returns. A token stands for its name: see
// [identify.Directory.NameOfToken]. The zero time means until [Daemon.Unrevoke]. It is an error
// if the name can match nobody; other errors are as of [Daemon.Drain].
func (d *Daemon) Revoke(client string, until time.Time, reason string) (ended int, err error) {
	return d.revocations.Revoke(client, until, reason)
}

// Unrevoke gives a client its rights back, on all hosts that gossip.
func (d *Daemon) Unrevoke(client string) error {
	return d.revocations.Lift(client)
}
