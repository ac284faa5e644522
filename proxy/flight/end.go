package flight

// Match selects requests. The zero value matches all requests.
type Match struct {
	by       subject
	key      any    // Request.Cluster or Request.Listener
	upstream string // the upstream's ID

	byPassthrough, passthrough bool    // see [Match.Passthrough]
	path                       *string // see [Match.Path]; nil matches all
}

type subject uint8

const (
	everything subject = iota
	byUpstream
	byCluster
	byListener
)

// AtUpstream matches the requests to a cluster whose current attempt is at the given upstream. The
// cluster is identified as for [To], and not by name, because after a reload the new cluster may
// have the same name and the same upstreams.
func AtUpstream(cluster any, upstream string) Match {
	return Match{by: byUpstream, key: cluster, upstream: upstream}
}

// To matches the requests to a cluster: see [Request.Cluster].
func To(cluster any) Match { return Match{by: byCluster, key: cluster} }

// Anonymous matches the unauthenticated requests that a listener accepted while it was a single listener: see
// [Request.Listener].
func Anonymous(listener any) Match { return Match{by: byListener, key: listener} }

// Passthrough narrows m to the established passthrough connections if want is true, and otherwise to all
// other requests.
func (m Match) Passthrough(want bool) Match {
	m.byPassthrough = true
	m.passthrough = want
	return m
}

// Path narrows the result of [AtUpstream] to the requests whose upstream has this [upstream.Upstream.Path].
func (m Match) Path(path string) Match {
	m.path = &path
	return m
}

// matches reports whether m selects the flight. The caller holds the flight's lock.
func (f *Flight[C]) matches(m Match) bool {
	if m.byPassthrough && m.passthrough != (f.Kind == "connection" && f.phase == streaming) {
		return false
	}
	switch m.by {
	case everything:
		return true
	case byUpstream:
		if f.phase == idle || f.upstream.ID != m.upstream || f.Cluster != m.key {
			return false
		}
		return m.path == nil || f.upstream.Path == *m.path
	case byCluster:
		return f.Cluster == m.key
	case byListener:
		return f.End == nil && f.Listener == m.key
	}
	return false
}

// How is the way in which requests end.
type How struct {
	verb  verb
	cause error
	paced bool // streams end one after another, at a limited rate
}

type verb uint8

const (
	abandon verb = iota
	drain
	cut
	refuse
	stale
)

// The ways to end requests, from the gentlest to the hardest.
var (
	// Abandon gives up the attempts that wait for response headers and may be
	// sent elsewhere. Their requests go to another upstream.
	Abandon = How{verb: abandon, cause: ErrAbandoned}
	// Stop ends all streams at their next frame boundary without pacing, because the process has
	// only its grace period left. Short requests and tunnels continue.
	Stop = How{verb: drain, cause: ErrStopping}
	// Cut ends all attempts. Streams end one after another.
	Cut = How{verb: cut, cause: ErrCut, paced: true}
	// Abort ends all attempts at once.
	Abort = How{verb: cut, cause: ErrStopping}
)

// Drain ends streams one after another, each at its next frame boundary, so that their clients
// start new ones elsewhere. Short requests and tunnels continue.
func Drain(why *EndedError) How { return How{verb: drain, cause: why, paced: true} }

// Stale ends the streams that would keep getting stale data, one after another: watches, at a frame
// boundary if they have frames, and passthrough connections. All other requests continue.
func Stale(why *EndedError) How { return How{verb: stale, cause: why, paced: true} }

// Refuse ends whole requests immediately. A request whose response has not begun gets why as its response. If
// why.Moves is set, resumable streams continue with another attempt instead.
func Refuse(why *EndedError) How { return How{verb: refuse, cause: why} }

// ending returns the func that ends the flight in the given way, and whether the flight is a
// stream. The func is nil if the flight continues. The caller holds the flight's lock.
func (f *Flight[C]) ending(how How) (end func(error), stream bool) {
	v := how.verb
	stream = f.phase == streaming && f.stream
	switch {
	case v == refuse && Moves(how.cause) && f.moving() != nil:
		return f.moving(), stream
	case v == refuse && f.End != nil:
		return f.End, stream
	case f.phase == idle:
		return nil, false
	case v == abandon && (f.phase != waiting || !f.resend):
		return nil, false
	case v == drain && f.phase != streaming:
		return nil, false
	case v == stale && !stream:
		return nil, false
	case v == stale && !f.Watch && f.Kind != "connection":
		return nil, false
	case v == drain, v == stale && f.Watch && f.frames != nil:
		return f.draining(), true
	}
	return f.cancel, stream
}
