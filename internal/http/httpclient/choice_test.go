package httpclient

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
)

// fact changes the default input of TestChooseConn. That is a shareable read that has just arrived, with an
// empty pool, a live HTTP/2 connection, and no other server.
type fact func(*choiceInput)

func TestChooseConn(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	var (
		write       fact = func(in *choiceInput) { in.request.write = true }
		bulk        fact = func(in *choiceInput) { in.request.bulk = true }
		multiClient fact = func(in *choiceInput) { in.request.multiClient = true }
		exclusive   fact = func(in *choiceInput) { in.request.shareable = false }
		longRunning fact = func(in *choiceInput) { in.request.longRunning = true }
		fresh       fact = func(in *choiceInput) { in.request.fresh = true }
		upgrade     fact = func(in *choiceInput) { in.request.upgrade, in.request.shareable = true, false }
		failFast    fact = func(in *choiceInput) { in.request.failFast = true }
		pending     fact = func(in *choiceInput) { in.request.dial, in.pool.lastDial = dialPending, in.request.began }
		succeeded   fact = func(in *choiceInput) { in.request.dial = dialSucceeded }
		timedOut    fact = func(in *choiceInput) { in.request.dial = dialFailed }
		refused     fact = func(in *choiceInput) { in.request.dial = dialRefused }
		rejected    fact = func(in *choiceInput) { in.request.dial = dialRejected }

		busy     fact = func(in *choiceInput) { in.http2.Busy = true }
		closed   fact = func(in *choiceInput) { in.http2 = h2client.State{} }
		stale    fact = func(in *choiceInput) { in.http2.Liveness = h2client.Stale }
		idleMode fact = func(in *choiceInput) { in.http2.Liveness = h2client.Idle }
		declined fact = func(in *choiceInput) { in.offered = false }

		expired    fact = func(in *choiceInput) { in.pool.expired = true }
		atLimit    fact = func(in *choiceInput) { in.pool.atLimit, in.pool.canQueue = true, true }
		onlyLong   fact = func(in *choiceInput) { in.pool.canQueue = false }
		maxDials   fact = func(in *choiceInput) { in.pool.maxDialsReached = true }
		lastFailed fact = func(in *choiceInput) { in.pool.lastDialFailed = true }
		connected  fact = func(in *choiceInput) { in.pool.lastConnected = now }
		returned   fact = func(in *choiceInput) { in.pool.lastReturned = now }

		other   fact = func(in *choiceInput) { in.health.Alternative = true }
		byName  fact = func(in *choiceInput) { in.health.Direct = true }
		down    fact = func(in *choiceInput) { in.health.Down = true }
		woken   fact = func(in *choiceInput) { in.health.Woken = true }
		distant fact = func(in *choiceInput) { in.health.Setup = s }
	)
	waited := func(d time.Duration) fact { return func(in *choiceInput) { in.request.began = ago(d) } }
	idle := func(d time.Duration) fact { return func(in *choiceInput) { in.pool.idleSince = ago(d) } }
	frame := func(d time.Duration) fact { return func(in *choiceInput) { in.http2.LastFrame = ago(d) } }
	pinged := func(d time.Duration) fact { return func(in *choiceInput) { in.http2.PingSent = ago(d) } }
	h2Dial := func(d time.Duration) fact { return func(in *choiceInput) { in.http2.DialBegan = ago(d) } }
	h2Failed := func(d time.Duration) fact { return func(in *choiceInput) { in.http2.DialFailed = ago(d) } }
	goAway := func(d time.Duration) fact {
		return func(in *choiceInput) { in.http2 = h2client.State{LastGoAway: ago(d)} }
	}
	dials := func(n int, d time.Duration) fact {
		return func(in *choiceInput) { in.pool.dials, in.pool.oldestDial, in.pool.newestDial = n, ago(d), ago(d) }
	}
	downloads := func(n int) fact { return func(in *choiceInput) { in.http2.Downloading = n } }
	replaced := func(d time.Duration) fact {
		return func(in *choiceInput) { in.http2.Replacing, in.http2.DialBegan = true, ago(d) }
	}
	check := func(name string, want connAction, facts ...fact) {
		t.Run(name, func(t *testing.T) {
			in := choiceInput{
				now: now, offered: true, request: requestState{began: now, shareable: true},
				pool:  poolState{dialTimeout: 2 * s},
				http2: h2client.State{Liveness: h2client.Live, Dialed: ago(20 * s), LastFrame: ago(4 * s)},
			}
			for _, apply := range facts {
				apply(&in)
			}
			before := in
			if got := chooseConn(&in); got != want || in != before {
				t.Errorf("action %d, want %d and an unchanged input", got, want)
			}
		})
	}

	check("a lone read uses HTTP/2", actionUseHTTP2, idle(0))
	check("a lone read uses HTTP/2 after idle mode", actionUseHTTP2, idleMode)
	check("a lone read avoids a stale connection", actionReuse, stale, idle(0))
	check("a lone read does not wait for HTTP/2", actionDial, closed, h2Dial(0))
	check("a concurrent read uses the pool", actionReuse, busy, idle(25*s))
	check("one read in the pool is no load", actionUseHTTP2, func(in *choiceInput) { in.pool.reads = 1 })
	check("under load, all reads use the pool", actionDial, func(in *choiceInput) { in.pool.reads = 2 })
	check("a concurrent read dials", actionDial, busy)
	check("a concurrent read takes its new connection", actionUseDialed, busy, succeeded, waited(s))
	check("a bulk read uses the pool", actionDial, bulk)
	check("all reads use HTTP/2 where dials are slow", actionUseHTTP2, busy, bulk, distant, idle(0))
	check("a repeated read dials", actionDial, fresh, idle(0), frame(0))
	check("an upgrade dials", actionDial, upgrade, idle(0))
	check("a client's own credential never uses HTTP/2", actionFail, exclusive, write, distant, refused)

	check("a write uses HTTP/2", actionUseHTTP2, write, busy, idle(0))
	check("a write prefers HTTP/2 to its new connection", actionUseHTTP2, write, succeeded)
	check("a write to a pod uses the pool", actionDial, write, bulk)
	check("a write pings after idle mode", actionPing, write, idleMode)
	check("a write pings a stale connection", actionPing, write, stale, idle(0))
	check("a write waits for the ping", actionAwaitHTTP2, write, stale, pinged(499*ms))
	check("a write dials if the ping is slow", actionDialHTTP2, write, stale, pinged(500*ms))
	check("a write dials HTTP/2", actionDialHTTP2, write, closed, idle(0))
	check("a write waits for that dial", actionAwaitHTTP2, write, closed, idle(0), h2Dial(499*ms))
	check("a write takes the pool if that is slow", actionReuse, write, closed, idle(0), h2Dial(500*ms))
	check("a write takes the pool if that fails", actionDial, write, closed, h2Failed(999*ms))
	check("a write takes the pool if that is declined", actionDial, write, closed, declined)
	check("a later write dials HTTP/2 again", actionDialHTTP2, write, closed, h2Failed(s))
	check("a write fails when both dials have", actionFail, write, closed, h2Failed(2*s), timedOut)

	check("a read avoids a download", actionDial, downloads(1), distant)
	check("it waits for its dial, even after a pause", actionWait, downloads(1), expired, waited(4999*ms), pending)
	check("but only for 5 s", actionUseHTTP2, downloads(1), waited(5*s), pending)
	check("a read prefers a download to failing", actionUseHTTP2, downloads(1), refused)
	check("a read prefers a download to a queue", actionUseHTTP2, downloads(1), atLimit)
	check("a write dials beside a download", actionDialHTTP2, write, downloads(2), idle(0))
	check("it waits for the new connection", actionAwaitHTTP2, write, downloads(1), h2Dial(4999*ms))
	check("it prefers a download to the pool if that is slow", actionUseHTTP2, write, downloads(1), idle(0), h2Dial(5*s))
	check("or if that fails", actionUseHTTP2, write, downloads(1), idle(0), h2Failed(0))
	check("or at a connection limit", actionUseHTTP2, write, downloads(1), idle(0), atLimit)
	check("or if there are two more connections", actionUseHTTP2, write, downloads(3), idle(0))
	check("a write waits for a replacement", actionAwaitHTTP2, write, replaced(999*ms))
	check("so does a lone read", actionAwaitHTTP2, idle(0), replaced(0))
	check("nobody waits for a slow replacement", actionUseHTTP2, write, replaced(s))

	check("after GOAWAY and a failed dial, a write reuses nothing", actionDial, write, goAway(9*s), h2Failed(0), idle(0))
	check("nor after a slow dial", actionDial, write, goAway(s), h2Dial(s), idle(0))
	check("nor at what seems to be a limit", actionFail, write, goAway(0), idle(0), atLimit, refused)
	check("after GOAWAY, a write takes its new connection", actionUseDialed, write, goAway(0), idle(0), succeeded)
	check("an old GOAWAY was no shutdown", actionReuse, write, goAway(10*s), h2Failed(0), idle(0))
	check("a read ignores GOAWAY", actionReuse, goAway(0), idle(0))
	check("so does an exclusive write", actionReuse, exclusive, write, goAway(0), idle(0))
	check("so does a write to a pod", actionReuse, bulk, write, goAway(0), idle(0))

	check("pings cover a pooled connection", actionReuse, exclusive, write, idle(20*s))
	check("pings do not cover an older one", actionDial, exclusive, write, idle(21*s))
	check("overdue pings cover none", actionDial, exclusive, write, stale, idle(2*s))
	check("a recent response needs no pings", actionReuse, exclusive, write, closed, idle(s))
	check("a request without a timeout needs pings too", actionDial, longRunning, closed, idle(2*s))

	check("a read waits for its dial", actionWait, busy, waited(499*ms), pending)
	check("a slow dial falls back", actionUseHTTP2, bulk, waited(500*ms), pending)
	check("beside another server that needs a ping", actionPing, bulk, other, waited(s), pending)
	check("one ping is enough", actionWait, bulk, other, waited(s), pending, pinged(ms))
	check("its response allows the fallback", actionUseHTTP2, bulk, other, waited(s), pending, frame(ms))
	check("a repeated read pings before it falls back", actionPing, fresh, waited(s), pending)
	check("a repeated read falls back after a response", actionUseHTTP2, fresh, waited(s), pending, frame(ms))
	check("after a pause, no read waits for a dial", actionUseHTTP2, bulk, expired, pending)
	check("nor does a small one among clients", actionUseHTTP2, busy, multiClient, expired, pending)
	check("a bulk read among clients does", actionWait, bulk, multiClient, expired, pending)
	check("after idle mode, no read waits for a ping", actionUseHTTP2, busy, idleMode, other, woken, pending)
	check("a failed dial falls back", actionUseHTTP2, busy, refused)
	check("a failed dial waits for a stale connection", actionWait, stale, pinged(9*s), timedOut)
	check("a failed dial fails without HTTP/2", actionFail, closed, refused)
	check("a failed dial fails over to a server", actionFail, busy, other, refused, frame(0))
	check("a failed dial fails over to a host", actionFail, failFast, stale, pinged(0), refused)
	check("a live connection is better than another host", actionUseHTTP2, busy, failFast, refused)
	check("a rejected dial does not fail over", actionUseHTTP2, busy, other, rejected)

	check("a read does not add to a backlog of dials", actionUseHTTP2, busy, dials(16, 300*ms), frame(299*ms))
	check("15 dials are no backlog", actionDial, busy, dials(15, 300*ms), frame(0))
	check("a backlog may mean a dead server", actionDial, busy, dials(16, 300*ms), frame(300*ms), pinged(0))
	check("a backlog may mean a frozen server", actionPing, busy, dials(16, s), frame(500*ms))
	check("a repeated read ignores a backlog", actionDial, fresh, dials(16, s), frame(0))

	check("at a limit, a read uses HTTP/2", actionUseHTTP2, bulk, other, returned, atLimit)
	check("at a limit, other requests queue", actionQueue, exclusive, atLimit, refused)
	check("at a limit, a write takes what there is", actionReuse, exclusive, write, atLimit, idle(25*s))
	check("at a limit, a repeated read needs a response", actionQueue, closed, fresh, atLimit, idle(ms))
	check("at a limit, a repeated read takes a returned one", actionReuse, closed, fresh, atLimit, waited(s), idle(ms))
	check("an upgrade does not queue", actionFail, upgrade, atLimit, refused)
	check("nobody queues behind streams", actionFail, closed, atLimit, onlyLong, refused)
	check("a timeout is no limit", actionFail, closed, atLimit, timedOut)
	check("another server is better than a stuck queue", actionFail, closed, other, atLimit, refused)
	check("a moving queue is better than another server", actionQueue, closed, other, atLimit, refused, connected)
	check("a rejected request queues until a limit is known", actionQueue, closed, rejected, dials(1, 0))
	check("a rejected request fails with the last dial", actionFail, closed, rejected)

	check("a hanging dial by name gets a second one", actionDial, closed, byName, waited(3*s), pending)
	check("a hanging dial by address times out", actionWait, closed, waited(3*s), pending)
	check("a second dial obeys MaxDials", actionWait, closed, byName, maxDials, waited(3*s), pending)
	check("requests share a dial at MaxDials", actionJoinDial, closed, maxDials, dials(1, s))
	check("requests share a dial after a failure", actionJoinDial, closed, lastFailed, dials(1, 0))
	check("requests share a dial to a DOWN server", actionJoinDial, closed, down, dials(1, 0))
	check("they do not if it is back", actionDial, closed, down, connected, dials(1, 0))
	check("they do not share an old dial", actionDial, closed, down, dials(1, 500*ms))
	check("they do not share one with another timeout", actionDial, closed, down, failFast, dials(1, 0))
}
