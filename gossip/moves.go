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
	sendPackets(m, packets)
}

func movesOf(msg *wire.Message) Moves {
	moves := make(Moves, len(msg.GetMoves()))
	for _, move := range msg.GetMoves() {
		moves[move.GetStream()] = move.GetAttempt()
	}
	return moves
}
