package gossip

import (
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// Moves lists streams that clients have opened again. It maps the ID that a client has given its
// stream to the number of the latest attempt. All earlier attempts are obsolete, on every node.
type Moves map[uint64]uint64

// AnnounceMoves sends moves to each live peer, whose OnMoves gets them. It waits for no peer, and
// a packet that is lost is not sent again.
func (m *Mesh) AnnounceMoves(moves Moves) {
	var packets [][]byte
	msg := &wire.Message{}
	left := len(moves)
	for stream, attempt := range moves {
		msg.Moves = append(msg.Moves, &wire.Move{Stream: stream, Attempt: min(attempt, wire.MaxCount)})
		left--
		if left == 0 || len(msg.GetMoves()) == wire.MaxMoves {
			packets = append(packets, wire.Encode(msg))
			msg = &wire.Message{}
		}
	}
	m.endpoint.sendPackets(packets)
}

// maxWaitingMoves bounds the moves that wait for OnMoves. More are dropped, like a lost packet.
const maxWaitingMoves = 1 << 16

// moves queues a call of OnMoves with the moves that a peer has announced.
func (h *hooks) moves(announced []*wire.Move) {
	h.mu.Lock()
	for _, move := range announced {
		if len(h.moved) < maxWaitingMoves {
			h.moved[move.GetStream()] = max(h.moved[move.GetStream()], move.GetAttempt())
		}
	}
	h.mu.Unlock()
	type subject struct{}
	h.add(subject{}, func() {
		h.mu.Lock()
		moved := h.moved
		h.moved = Moves{}
		h.mu.Unlock()
		h.options.OnMoves(moved)
	})
}
