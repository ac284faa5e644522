//go:build slow

package sim

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// What the defaults of retry.budget and hedge.budget allow.
const (
	budgetWindow = 10 * time.Second
	retryShare   = 0.2
	retryFloor   = 30 // three a second
	hedgeShare   = 0.05
	// hedgeSlack is for reads that have moved away from a silent server, which may look like hedges.
	hedgeSlack = 5
)

// ledger records the attempts that have reached the API servers for each client request.
type ledger struct {
	*world

	mu       sync.Mutex
	requests map[string][]*attempt    // guarded by mu; by their names
	counts   []counts                 // guarded by mu; by relay
	latest   map[[2]int]string        // guarded by mu; by relay and API server
	sent     map[[2]int]time.Duration // guarded by mu; when that was sent

	begun       map[string]time.Duration // guarded by mu; when the client sent each request
	watches     map[string][]*attempt    // guarded by mu; those through a proxy, by their names
	revocations []revocation             // guarded by mu
	lifts       []revocation             // guarded by mu
	ways        ways                     // guarded by mu
}

// ways count the requests that have reached an API server otherwise than directly.
type ways struct{ throughPeer, twoHops int }

// counts holds the times of one relay's requests, retries and hedges, in order.
type counts struct{ requests, retries, hedges []time.Duration }

// attempt is a request that has reached an API server.
type attempt struct {
	ledger   *ledger
	from     *conn
	relay    int
	server   int
	code     int           // guarded by ledger.mu; of the answer, 0: there is none yet
	answered time.Duration // guarded by ledger.mu; when that was sent
	hedge    bool
	retry    bool
	watch    bool
	sent     time.Duration // on the last part of its way
	over     time.Duration // guarded by ledger.mu; when the API server was done with it
	// disturbed is the value of [process.disturbed] for the client's proxy when the attempt arrived.
	disturbed time.Duration
}

// refusedBefore reports whether the relay had received a 503 for the attempt by t. ledger.mu is held.
func (a *attempt) refusedBefore(t time.Duration) bool {
	return a.code == http.StatusServiceUnavailable && a.answered < t && !a.from.clientGone()
}

// streamed reports whether it is a watch that the API server has accepted.
func (a *attempt) streamed() bool {
	a.ledger.mu.Lock()
	defer a.ledger.mu.Unlock()
	return a.watch && a.code == http.StatusOK
}

func (a *attempt) end() {
	a.ledger.mu.Lock()
	defer a.ledger.mu.Unlock()
	a.over = a.ledger.now()
}

func newLedger(w *world) *ledger {
	return &ledger{
		world: w, requests: map[string][]*attempt{}, counts: make([]counts, w.Relays+len(w.Clients)),
		latest: map[[2]int]string{}, sent: map[[2]int]time.Duration{}, begun: map[string]time.Duration{}, watches: map[string][]*attempt{},
	}
}

// asked notes that a client has sent a request to a relay, or to a proxy, which may pass it
// to any relay.
func (l *ledger) asked(at *relay, id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begun[id] = l.now()
	for _, r := range l.relays {
		if r == at || at.owner != "" {
			l.counts[r.n].requests = append(l.counts[r.n].requests, l.now())
		}
	}
}

// arrived checks a request at the API server's end.
func (l *ledger) arrived(s *apiServer, r *http.Request, id string) *attempt {
	from := wireOf(r)
	earliest, sent := from.heard()
	a := &attempt{ledger: l, from: from, relay: from.link.from.number, server: s.n, sent: sent, watch: r.URL.Query().Get("watch") == "true"}
	client, _, _ := strings.Cut(id, "/")
	l.mu.Lock()
	defer l.mu.Unlock()
	first := slices.IndexFunc(l.relays, func(first *relay) bool { return slices.Contains(r.Header["Impersonate-Group"], first.name()) })
	throughPeer := first >= 0 && first != a.relay
	if throughPeer { // The first relay has sent it at some time since the client did.
		from.link.passedOn.Store(true)
		a.relay, earliest = first, l.begun[id]
		l.ways.throughPeer++
	}
	if !l.Single {
		if as := r.Header.Get("Impersonate-User"); as != client {
			l.finding("another client's identity", "%s %s of %s came as %q", r.Method, r.URL, id, as)
		}
		if since, barred := l.bars.barred(a.relay, client, earliest); barred && earliest > since+time.Millisecond {
			l.finding("request without a right", "relay %d sent %s %s of %s at %v: it had to refuse %s since %v", a.relay, r.Method, r.URL, id, earliest, client, since)
		}
	}
	proxy := l.proxyOf(id)
	if _, named := l.begun[id]; named && proxy != nil {
		l.ways.twoHops++
		a.disturbed = time.Duration(proxy.process.disturbed.Load())
		if a.watch {
			l.watches[id] = append(l.watches[id], a)
		} else {
			l.judgeHops(id, a)
		}
	}
	// The ledger does not see when a relay has sent or given up a request through a peer, nor
	// which of the two hops has repeated one.
	if a.watch || throughPeer || proxy != nil {
		return a
	}
	if at := [2]int{a.relay, s.n}; sent > l.sent[at] {
		l.latest[at], l.sent[at] = id, sent
	}
	refused, retried, hedged, waiting, waitingHere := 0, 0, false, false, false
	for _, before := range l.requests[id] {
		if before.refusedBefore(sent) {
			refused++
		}
		if before.retry {
			retried++
		}
		hedged = hedged || before.hedge
		if before.code == 0 && !before.from.clientGone() {
			waiting, waitingHere = true, waitingHere || before.server == a.server
		}
	}
	l.requests[id] = append(l.requests[id], a)
	count := &l.counts[a.relay]
	switch {
	case l.now() > sent+promptly/2: // it was held back, and other attempts have overtaken it
	case waitingHere: // over a new connection, which the budget does not limit
		a.hedge = true
	case waiting:
		a.hedge = true
		count.hedges = append(count.hedges, sent)
	case refused > 0 && !hedged:
		// Each 503 costs one retry. If that retry leaves a silent server for another, the move is free.
		if a.retry = retried < refused; a.retry {
			count.retries = append(count.retries, sent)
		}
		if refused >= l.Attempts {
			l.finding("too many attempts", "%s came to server %d after %d answers of 503, and retry.maxAttempts is %d", id, s.n, refused, l.Attempts)
		}
	}
	return a
}

// last returns the latest request other than a watch that a relay has sent to an API server.
func (l *ledger) last(relay int, s *apiServer) (id string, sent time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := [2]int{relay, s.n}
	return l.latest[at], l.sent[at]
}

// judge checks that the budgets were kept.
func (l *ledger) judge() {
	for relay := range l.Relays {
		l.settle(relay)
	}
	l.judgeRevocations()
}

// settle checks that a relay's process has kept its budgets. The next process starts with fresh budgets.
func (l *ledger) settle(relay int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &l.counts[relay]
	l.judgeRetries(relay, c.retries, c.requests)
	if most := hedgeShare*float64(len(c.requests)) + hedgeSlack; float64(len(c.hedges)) > most {
		l.finding("hedge budget not kept", "relay %d has hedged %d of %d requests, and may hedge %.1f", relay, len(c.hedges), len(c.requests), most)
	}
	c.retries, c.hedges = nil, nil
}

// judgeRetries checks the retry budget. It tolerates one second, because the relay counts in whole seconds.
func (l *ledger) judgeRetries(relay int, spent, requests []time.Duration) {
	for _, t := range spent {
		n := within(spent, t-budgetWindow+time.Second, t)
		if most := retryShare*float64(within(requests, t-budgetWindow-time.Second, t)) + retryFloor; float64(n) > most+1 {
			l.finding("retry budget not kept", "relay %d has spent %d in the ten seconds before %v, and may spend %.1f", relay, n, t, most)
			return
		}
	}
}

func within(times []time.Duration, from, to time.Duration) (n int) {
	for _, t := range times {
		if t > from && t <= to {
			n++
		}
	}
	return n
}

// answerWriter notes how a request was answered.
type answerWriter struct {
	http.ResponseWriter
	attempt *attempt
}

// WriteHeader implements [http.ResponseWriter].
func (w *answerWriter) WriteHeader(code int) {
	w.attempt.ledger.mu.Lock()
	w.attempt.code, w.attempt.answered = code, w.attempt.ledger.now()
	w.attempt.ledger.mu.Unlock()
	w.ResponseWriter.WriteHeader(code)
}

// Unwrap is for [http.ResponseController].
func (w *answerWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
