//go:build slow

package sim

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Rule: what kuberelay sends on its own is bounded, honours Retry-After, and adds nothing to a
// server that is merely slow.

const (
	// retryAfter is the pause for which a throttling server asks.
	retryAfter = 4 * time.Second
	// inTransit is how long a 429 and a request that crosses it may take together.
	inTransit = time.Second

	// These are the most requests in ten seconds from one daemon to one server.
	steadyProbes = 30  // probes and lookups, while all servers are READY and prompt
	mostProbes   = 250 // probes and lookups, whatever happens
	mostResumes  = 30  // for one watch
)

// ownTraffic judges the requests that no client has asked for, as the API servers see them.
type ownTraffic struct {
	*world

	mu        sync.Mutex
	attempts  map[string][]*attempt      // guarded by mu; by the names of the clients' requests
	throttled map[sender][]time.Duration // guarded by mu; when the sender was told to wait
	sent      map[sender][]time.Duration // guarded by mu; when its own requests arrived
	repeated  map[sender][]repetition    // guarded by mu
}

// sender is a daemon's process, as one API server sees it.
type sender struct {
	process *process
	server  int
	request string // only what it sends for this request, or for this client's proxy; "": all
}

func newOwnTraffic(w *world) *ownTraffic {
	return &ownTraffic{
		world: w, attempts: map[string][]*attempt{}, repeated: map[sender][]repetition{},
		throttled: map[sender][]time.Duration{}, sent: map[sender][]time.Duration{},
	}
}

func (o *ownTraffic) report(format string, args ...any) {
	o.finding("own traffic is bounded and wanted", format, args...)
}

// isHealthCheck reports whether a request is for a path that API servers exempt from throttling.
func isHealthCheck(r *http.Request) bool {
	return r.URL.Path == "/readyz" || strings.HasPrefix(r.URL.Path, "/livez")
}

// isProbe reports whether a request is part of a probe, which is sent in spite of Retry-After:
// without a version and an identity, a server could not get any client's request.
func isProbe(r *http.Request) bool {
	return isHealthCheck(r) || r.URL.Path == "/version" || r.URL.Path == identity
}

// judgeLookup checks a probe or a lookup. throttles says that the server answers it with 429.
func (o *ownTraffic) judgeLookup(s *apiServer, r *http.Request, throttles bool) {
	// A proxy's lookup passes its relay as a request of the proxy's client.
	from := sender{process: wireOf(r).link.from, server: s.n, request: r.Header.Get("Impersonate-User")}
	most := mostProbes
	if o.steady() && o.prompt(o.now()-10*time.Second) {
		most = steadyProbes
	} else if o.Relaying {
		most *= o.Relays // a server cannot tell a relay's own from those that it passes on
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.judgeBound(from, "probes and lookups", most)
	if !isProbe(r) && !o.Relaying {
		// A lookup from before the 429 may have waited for a connection that the network has lost.
		if from.process.undisturbed(o.now() - retryAfter) {
			o.judgePause(from, "the lookup of "+r.URL.Path)
		}
		if throttles {
			o.throttled[from] = append(o.throttled[from], o.now())
		}
	}
}

// judgeAttempt checks what a daemon sends for a client's request after the first attempt.
func (o *ownTraffic) judgeAttempt(r *http.Request, id string, a *attempt, throttles bool) {
	if strings.HasSuffix(id, "/twins") || a.from.link.passedOn.Load() && r.URL.Path != longList {
		return // several requests have this name, or another relay has sent it
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	before := o.attempts[id]
	o.attempts[id] = append(before, a)
	from := sender{process: a.from.link.from, server: a.server, request: id}
	pauses := from
	if o.proxyOf(id) == nil { // for a relay, what a proxy repeats is a client's request
		pauses.request = ""
	}
	switch {
	case slices.ContainsFunc(before, (*attempt).streamed):
		o.judgeBound(from, "requests to resume "+id, mostResumes)
		o.judgePause(pauses, "a request to resume "+id)
	case len(before) > 0 && o.steady() && o.prompt(before[0].sent) && (r.Method != http.MethodGet || r.URL.Path == longList):
		o.report("%s %s of %s came to server %d, after server %d had got it and had not failed", r.Method, r.URL.Path, id, a.server, before[0].server)
	case len(before) == 1 && isHedge(id, before[0], a):
		o.judgePause(pauses, "a hedge of "+id)
		o.judgeSlowServer(id, before[0], a)
	}
	if throttles && o.roleOf(id).Does != "leave" { // otherwise nobody may read the answer
		o.throttled[pauses] = append(o.throttled[pauses], o.now())
	}
}

// isHedge reports whether an attempt is certainly a hedge of the first one, at another server or
// over a second connection. A first attempt that was held up may arrive after its own hedge, and a
// read that leaves a silent server is still the client's request.
func isHedge(id string, first, second *attempt) bool {
	const soonestHedge, soonestMove = 50 * time.Millisecond, time.Second
	l := first.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	return first.code == 0 && !first.from.clientGone() && first.sent < l.begun[id]+soonestHedge &&
		(first.server == second.server || second.sent < first.sent+soonestMove)
}

// judgeBound counts a request. mu is held.
func (o *ownTraffic) judgeBound(from sender, what string, most int) {
	o.sent[from] = append(o.sent[from], o.now())
	if n := within(o.sent[from], o.now()-10*time.Second, o.now()); n > most {
		o.report("%s sent server %d %d %s in ten seconds, and may send %d", from.process.name, from.server, n, what, most)
		delete(o.sent, from)
	}
}

// judgePause checks that the sender has waited as long as the server asked it to. A sender whose
// connections were disturbed may not have got the 429. mu is held.
func (o *ownTraffic) judgePause(from sender, what string) {
	for _, told := range o.throttled[from] {
		if waited := o.now() - told; waited > inTransit && waited < retryAfter && from.process.undisturbed(told) {
			o.report("%s sent server %d %s %v after a 429 with Retry-After: %d", from.process.name, from.server, what, waited, retryAfter/time.Second)
			return
		}
	}
}

// judgeSlowServer checks a second attempt at a short read on which a server still works. The read
// may be repeated at that server, because the first connection may be dead, but only until the
// server has shown that it is merely slow, to this client or to two others. mu is held.
func (o *ownTraffic) judgeSlowServer(id string, first, a *attempt) {
	from := sender{process: a.from.link.from, server: a.server}
	client, _, _ := strings.Cut(id, "/")
	slowFor := map[string]bool{}
	for _, r := range o.repeated[from] {
		if r.needless() {
			slowFor[r.client] = true
		}
	}
	switch {
	case !o.steady():
	case first.server != a.server || o.proxyOf(id) != nil: // another server has it, or the proxy has repeated it
	case slowFor[client] || len(slowFor) > 1:
		o.report("%s sent %s again to server %d, which was working on it and known to be slow", from.process.name, id, a.server)
	default:
		o.repeated[from] = append(o.repeated[from], repetition{client, first, a})
	}
}

// repetition is a read that one server has got twice.
type repetition struct {
	client        string
	first, second *attempt
}

// needless reports whether the response to the first attempt clearly reached the sender first.
func (r repetition) needless() bool {
	l := r.first.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	seen := r.first.answered + inTransit/2
	return r.first.code == http.StatusOK && seen < l.now() && (r.second.code == 0 || seen < r.second.answered)
}

// throttle responds like a server that is overloaded as a whole: with a 429 that names no flow schema.
func throttle(w http.ResponseWriter, id string) {
	w.Header().Set("Retry-After", strconv.Itoa(int(retryAfter/time.Second)))
	reply(w, http.StatusTooManyRequests, status("TooManyRequests", http.StatusTooManyRequests, id))
}

// longList is a collection whose list takes a healthy server seconds.
const longList = "/api/v1/pods"

// listAll asks for the long list again and again.
func (c *customer) listAll(till time.Time) {
	for time.Now().Before(till) {
		c.think(time.Second)
		if c.ask(context.Background(), http.MethodGet, longList, "").code == http.StatusOK {
			c.done++
		}
	}
}
