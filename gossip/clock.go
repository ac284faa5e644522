package gossip

import (
	"encoding/binary"
	"time"

	"go.uber.org/zap"
)

// clockTolerance is the greatest difference between two nodes' clocks that is not reported.
const clockTolerance = 5 * time.Second

// clockPayload is what a node adds to its response to a probe: its clock, as milliseconds since 1970 in 8 bytes,
// big-endian.
func clockPayload(now time.Time) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(now.UnixMilli()))
}

// compareClock records how far a peer's clock is from this node's, and logs when the clocks start
// or stop differing. payload has just arrived, after a round trip that took rtt.
func (d *delegate) compareClock(name string, payload []byte, rtt time.Duration) {
	if len(payload) < 8 {
		return
	}
	offset := time.UnixMilli(int64(binary.BigEndian.Uint64(payload))).Sub(time.Now().Add(-rtt / 2)).Round(time.Second)
	if offset.Abs() <= clockTolerance+rtt {
		offset = 0
	}
	d.known.mu.Lock()
	defer d.known.mu.Unlock()
	p := d.known.peerTable.peers[name]
	if p == nil {
		return
	}
	switch {
	case p.clockOffset == 0 && offset != 0:
		d.log.Warn("the peer's clock differs from this host's, so grants and timed revocations may have no effect on one of them: synchronise both with NTP",
			zap.String("peer", name), zap.Duration("ahead", offset))
	case p.clockOffset != 0 && offset == 0:
		d.log.Info("the peer's clock agrees with this host's again", zap.String("peer", name))
	}
	p.clockOffset = offset
}
