package gossip

import (
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// Moves are streams that clients have opened again: the number of the latest attempt, by the ID
// that the client has given the stream. Earlier attempts are over, on whichever node they are.
type Moves map[uint64]uint64

// AnnounceMoves sends moves to each live peer, whose OnMoves gets them. It waits for no peer, and
// a packet that is lost is not sent again.
func (m *Mesh) AnnounceMoves(moves Moves) {
	var packets [][]byte
	msg, left := &wire.Message{}, len(moves)
	for stream, attempt := range moves {
		msg.Moves = append(msg.Moves, &wire.Move{Stream: stream, Attempt: min(attempt, wire.MaxCount)})
		if left--; left == 0 || len(msg.GetMoves()) == wire.MaxMoves {
			packets, msg = append(packets, wire.Encode(msg)), &wire.Message{}
		}
	}
	m.endpoint.sendPackets(packets)
}

// maxWaitingMoves bounds the moves that wait for OnMoves. More are dropped, like a lost packet.
const maxWaitingMoves = 1 << 16

// moves is due when a peer has announced moves.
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
