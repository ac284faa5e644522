package admin

import (
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Limits on the number of events that an [Events] keeps, and on the bytes of an event's text, which
// may come from an API server.
const (
	maxEvents    = 200
	maxEventText = 512
)

// Kinds of events.
const (
	EventState      = "state"      // an API server changed state
	EventBreaker    = "breaker"    // a circuit breaker changed state
	EventMismatch   = "mismatch"   // an API server sent a response that belonged to another request
	EventReload     = "reload"     // the configuration file was read again, or refused
	EventDrain      = "drain"      // an API server was taken out of service, or put back
	EventRevoke     = "revoke"     // a client was revoked, or its revocation lifted
	EventGrant      = "grant"      // an access request was made, approved or denied, or its grant ended
	EventPeer       = "peer"       // a peer joined, failed or left
	EventIsolated   = "isolated"   // this process cannot reach API servers that most peers reach, or can again
	EventRoute      = "route"      // a cluster is reached through other peers than before, or directly again
	EventCredential = "credential" // a credential cannot be obtained, or is available again
	EventFile       = "file"       // a file or socket was recreated, cannot be used, or can be used again
	EventProcess    = "process"    // the process started or is stopping, or its admin server failed
)

// Event is something that an operator may want to know about.
type Event struct {
	At       time.Time `json:"at,omitzero"`
	Kind     string    `json:"kind"` // state, breaker, move, mismatch, reload, drain, revoke, grant, peer, isolated, route, credential, file or process
	Cluster  string    `json:"cluster,omitempty"`
	Upstream string    `json:"upstream,omitempty"`
	Client   string    `json:"client,omitempty"`
	Text     string    `json:"text"` // a sentence for operators, which does not repeat the other fields

	// WithoutReason replaces Text for those who are not operators. It must be set if Text contains the reason that
	// somebody has given for a revocation or an access request.
	WithoutReason string `json:"-"`
}

// Events keeps the latest 200 events. The zero value is ready to use; a nil
// *Events keeps nothing. Its methods may be called from any goroutine.
type Events struct {
	mu   sync.Mutex
	ring []Event // guarded by mu; grows to maxEvents
	next int     // guarded by mu; the oldest once ring is full
}

// Add keeps an event; if there are already 200, it replaces the oldest. A zero
// At becomes now. A long text is cut after 512 bytes.
func (e *Events) Add(event Event) {
	if e == nil {
		return
	}
	if event.At.IsZero() {
		event.At = time.Now()
	}
	event.Text = message.Cut(event.Text, maxEventText)
	event.WithoutReason = message.Cut(event.WithoutReason, maxEventText)
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.ring) < maxEvents {
		e.ring = append(e.ring, event)
		return
	}
	e.ring[e.next] = event
	e.next = (e.next + 1) % maxEvents
}

// Latest returns the events, latest first, for [Status].
func (e *Events) Latest() []Event {
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	n := len(e.ring)
	latest := make([]Event, 0, n)
	for i := range n {
		latest = append(latest, e.ring[(e.next+n-1-i)%n])
	}
	return latest
}
