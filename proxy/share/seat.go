package share

import (
	"net/http"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// Seat is one client's membership in a group of identical watches, over all attempts. It is not safe
// for concurrent use.
type Seat struct {
	watch *stream.Watch
	topic *topic // nil if the attempt is not shared
	span  span   // the events that the current attempt asks for
	body  *body  // the body of the current attempt, if any
	feed  string // the Audit-ID of the last feed that the client has read from; guarded by topic.mu

	// What the last feed's end means for the next attempt.
	rejoin      uint64 // the version at which the other clients resume; 0 if it is not known
	behind      bool   // the client has to catch up with a direct watch
	unshareable bool   // the events cannot be shared, now or later
}

// NewSeat returns the seat of a watch. Everything that is read from the bodies of [Seat.Open] has
// to be given to that watch's Pass method, because the seat asks the watch for the client's
// position.
func NewSeat(w *stream.Watch) *Seat { return &Seat{watch: w} }

// Take enters the topic of the watches that are identical to the next attempt. The arguments are
// the request's path with its query, its header, and the client certificate, all as they are sent
// upstream.
func (s *Seat) Take(h *Hub, target string, header http.Header, certificate auth.TLSIdentity) {
	k, span, ok := parse(target, header, certificate)
	if !ok || s.unshareable {
		s.Leave()
		return
	}
	s.closeBody()
	if s.topic == nil || s.topic.hub != h || s.topic.key != k {
		s.Leave()
		s.topic = h.enter(k)
	}
	s.span = span
}

// Leave closes the attempt's body, and leaves the topic that Take has entered.
func (s *Seat) Leave() {
	s.closeBody()
	if s.topic != nil {
		s.topic.hub.leave(s.topic)
		s.topic = nil
	}
}

func (s *Seat) closeBody() {
	if s.body != nil {
		_ = s.body.Close() // never fails
		s.body = nil
	}
}

// SharedWatch returns the Audit-ID of the last shared watch that the client has read from, or "" if
// there was none. It may be called only after Leave.
func (s *Seat) SharedWatch() string { return s.feed }

// Meet returns the upstream that all identical watches use. If they have no upstream yet, or if
// their upstream is the one named by unusable, chosen becomes their upstream.
func (s *Seat) Meet(chosen, unusable string) string {
	t := s.topic
	if t == nil {
		return chosen
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.hasIdentical() || t.upstream == "" || t.upstream == unusable {
		t.upstream = chosen
	}
	if s.span.cached { // another API server's state may be older than what the client has seen
		return chosen
	}
	return t.upstream
}
