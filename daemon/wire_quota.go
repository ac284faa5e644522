package daemon

import (
	"github.com/kuberelay/kuberelay/internal/daemon/quota"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var (
	sharingLimits = guard.At("shared limits")
	endingMoved   = guard.At("moved streams")
)

// endMovedStreams begins to end the streams that their clients have opened again, here or on a peer.
func endMovedStreams(d *Daemon) {
	endingMoved.Loop(d.background, &d.work, func() { d.moves.Run(d.background, d.peers.AnnounceMoves, quota.EndMoved(&d.registry)) })
}

// shareLimits begins to exchange clients' counts with the peers, whenever the configuration
// asks for it.
func (w wiring) shareLimits() {
	d := w.d
	if d.peers == nil {
		return
	}
	o := quota.Options{
		Enabled:  func() bool { return d.current.Load().config.ShareLimits },
		Limiters: d.counts.Limiters, Exchange: d.peers.ExchangeUsage, EndWatches: quota.EndWatches(&d.registry),
		Pulse: d.pulse.Of(stuckGossip),
	}
	sharingLimits.Loop(d.background, &d.work, func() { quota.Run(d.background, o) })
}
