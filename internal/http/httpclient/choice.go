package httpclient

import (
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

const (
	// joinDialWithin is how long further requests may join a dial to a server that seems to be down. An
	// older dial may be in TCP's backoff, although the server is back.
	joinDialWithin = 500 * time.Millisecond
	// progressWithin is how recently a connection must have been made or returned for a request to queue
	// for the next one, although another server could take the request.
	progressWithin = time.Second
	// dialBacklog is the number of unfinished dials at which further reads use HTTP/2. A TLS handshake costs
	// more CPU than a request. If every request dialled, a short delay would cause handshakes that prolong
	// the delay, and so cause more of them.
	dialBacklog = 16
	// underLoad is the number of concurrent reads in the pool at which none uses HTTP/2, to save CPU.
	underLoad = 2
	// maxDownloading is the number of HTTP/2 connections at which a write opens no other to avoid a download.
	maxDownloading = 3
	// downloadWait is how long a request waits for a dial to avoid a download, which slows that dial down too.
	downloadWait = 5 * time.Second
	// http2Backoff is how long writes use the pool after an HTTP/2 dial has failed.
	http2Backoff = time.Second
	// shutdownWindow is how long a stopping server's HTTP/1.1 connections may seem open after its GOAWAY.
	// net/http keeps an unused one for about 6 s, but serves no request on it.
	shutdownWindow = 10 * time.Second
)

// connAction is the next step of a request that needs a connection.
type connAction uint8

const (
	actionNone       connAction = iota // a part of [chooseConn] leaves the choice to the next part
	actionUseHTTP2                     // send the request over the HTTP/2 connection
	actionPing                         // ping the HTTP/2 connection
	actionDialHTTP2                    // open an HTTP/2 connection
	actionAwaitHTTP2                   // wait for that ping or dial
	actionReuse                        // take the idle HTTP/1.1 connection that was used last
	actionUseDialed                    // take the HTTP/1.1 connection that was opened for the request
	actionDial                         // open an HTTP/1.1 connection
	actionJoinDial                     // share the newest HTTP/1.1 dial
	actionWait                         // wait for a dial, a ping or an idle connection
	actionQueue                        // wait for an open connection, because the server limits their number
	actionFail                         // fail with the error of the request's dial
)

// choiceInput is all that [chooseConn] knows.
type choiceInput struct {
	now     time.Time
	request requestState
	pool    poolState
	http2   h2client.State
	offered bool // new connections offer HTTP/2
	health  silence.HealthData
}

// requestState describes a request, and how far it has come.
type requestState struct {
	began       time.Time
	shareable   bool // it may use HTTP/2
	write       bool
	bulk        bool // see [Request.Bulk]
	multiClient bool // see [Request.MultiClient]
	longRunning bool // it has no timeout, so it would wait for ever on a dead connection
	fresh       bool // see [Request.Fresh]
	upgrade     bool
	failFast    bool // see [Request.FailFast]
	dial        dialState
}

// http2Write reports whether the request is a write that uses the pool only if it cannot use HTTP/2.
func (r *requestState) http2Write() bool { return r.write && r.shareable && !r.bulk }

// dialState is the state of a request's latest HTTP/1.1 dial.
type dialState uint8

const (
	dialNone dialState = iota
	dialPending
	dialSucceeded
	dialFailed   // for a reason other than a connection limit, such as a timeout
	dialRefused  // the reason may be a connection limit
	dialRejected // accepted and then closed, as by a load balancer at its connection limit
)

// poolState is a snapshot of the HTTP/1.1 pool. Times are zero for what has not happened.
type poolState struct {
	dialHistory
	idleSince time.Time // when the newest idle connection was last used
	reads     int       // how many connections carry a read that would have used HTTP/2 if it were alone
	expired   bool      // the pool was in use, but not within its idle timeout

	dials                  int       // how many are unfinished
	oldestDial, newestDial time.Time // when those began
	newestFailFast         bool
	maxDialsReached        bool
	dialTimeout            time.Duration

	atLimit  bool // the pool has as many connections as the server seems to allow
	canQueue bool // a connection will become idle; set only at a limit or after the request's dial has failed
}

// chooseConn returns the next step of a request that needs a connection. It is a pure function: the caller
// takes the step, and asks again until the request has a connection or fails. docs/adr/0003 has the rules as
// a table, with their reasons.
func chooseConn(in *choiceInput) connAction {
	if !in.request.shareable {
		return in.usePool()
	}
	if action := in.preferHTTP2(); action != actionNone {
		return action
	}
	return in.fallBackToHTTP2(in.usePool())
}

// preferHTTP2 has the rules that come before the pool.
func (in *choiceInput) preferHTTP2() connAction {
	r := &in.request
	h2 := &in.http2
	if !r.http2Write() {
		alone := !h2.Busy && !r.bulk && in.pool.reads < underLoad
		if in.http2Usable() && !r.fresh && h2.Downloading == 0 && (alone || in.health.SlowToConnect()) {
			return in.useBestHTTP2()
		}
		return actionNone
	}
	open := h2.Liveness != h2client.None
	switch {
	case in.http2Usable():
		return in.useBestHTTP2()
	case r.dial != dialNone: // the write has already turned to the pool
		return actionNone
	case open && h2.PingSent.IsZero():
		return actionPing
	case open && !in.slow(h2.PingSent):
		return actionAwaitHTTP2
	case !in.offered, in.within(http2Backoff, h2.DialFailed):
		return actionNone
	case h2.DialBegan.IsZero():
		return actionDialHTTP2
	case !in.slow(h2.DialBegan):
		return actionAwaitHTTP2
	}
	return actionNone
}

// useBestHTTP2 uses the HTTP/2 connection, unless it is downloading or being replaced, and another one may soon
// be open.
func (in *choiceInput) useBestHTTP2() connAction {
	h2 := &in.http2
	mayDial := in.offered && h2.DialBegan.IsZero() && !in.within(http2Backoff, h2.DialFailed) && !in.pool.atLimit
	switch {
	case h2.Replacing && in.within(h2client.ReplacementWait, h2.DialBegan):
		return actionAwaitHTTP2
	case h2.Downloading == 0:
		return actionUseHTTP2
	case in.within(downloadWait, h2.DialBegan):
		return actionAwaitHTTP2
	case mayDial && h2.Downloading < maxDownloading:
		return actionDialHTTP2
	}
	return actionUseHTTP2
}

// usePool returns the step that a request would take if there were no HTTP/2.
func (in *choiceInput) usePool() connAction {
	r := &in.request
	p := &in.pool
	progressing := in.within(progressWithin, p.lastReturned) || in.within(progressWithin, p.lastConnected)
	mayQueue := p.canQueue && !in.mustDial() && r.dial != dialFailed && (progressing || !in.canFailOver())
	stillUnhealthy := in.health.Down && !in.within(joinDialWithin, p.lastConnected)
	seemsDown := p.lastDialFailed || stillUnhealthy
	switch {
	case in.idleUsable():
		return actionReuse
	case r.dial == dialSucceeded:
		return actionUseDialed
	case r.dial == dialPending:
		// A lost packet, or one frozen server behind a load balancer, must not use up the long dial timeout.
		if in.health.Direct && !p.maxDialsReached && in.now.Sub(p.lastDial) > in.health.Allow(p.dialTimeout) {
			return actionDial
		}
		return actionWait
	case r.dial == dialRejected && p.dials > 0 && !in.within(progressWithin, p.lastConnected):
		return actionQueue // the other dials will show whether there is a limit
	case r.dial != dialNone && !mayQueue:
		return actionFail
	case p.atLimit && mayQueue:
		idleTooOld := r.fresh && p.idleSince.Before(r.began)
		if p.idleSince.IsZero() || idleTooOld {
			return actionQueue
		}
		return actionReuse
	case p.maxDialsReached, seemsDown && in.within(joinDialWithin, p.newestDial) && p.newestFailFast == r.failFast:
		return actionJoinDial
	}
	return actionDial
}

// fallBackToHTTP2 replaces the pool's step if that would delay or fail a request that kubectl could send
// over its one open connection.
func (in *choiceInput) fallBackToHTTP2(step connAction) connAction {
	r := &in.request
	p := &in.pool
	h2 := &in.http2
	if h2.Liveness == h2client.None || step == actionReuse || step == actionUseDialed {
		return step
	}
	if step == actionDial || step == actionJoinDial {
		if p.dials < dialBacklog || r.fresh {
			return step
		}
		// Dials also accumulate at a dead server.
		return in.useHTTP2If(h2.LastFrame.After(p.oldestDial) && !in.slow(h2.LastFrame), step)
	}
	afterPause := (p.expired || in.health.Woken) && (!r.bulk || !r.multiClient)
	switch {
	case step == actionQueue:
		return in.useHTTP2If(true, step)
	case step == actionFail && !in.canFailOver():
		return in.useHTTP2If(true, actionWait) // until the connection responds or is lost, as with kubectl
	case step == actionFail:
		return in.useHTTP2If(r.dial == dialRejected || !in.health.Alternative, step)
	case h2.Downloading > 0 && in.within(downloadWait, r.began):
		return step
	case afterPause || in.slow(r.began):
		// Another server is the better choice, unless this one shows that only new connections are slow.
		return in.useHTTP2If(!in.health.Alternative || in.health.Woken || in.http2Responded(), step)
	}
	return step
}

// useHTTP2If chooses HTTP/2 if ok is true and the connection is usable. If not, it chooses a ping that may
// change that, and then the other step.
func (in *choiceInput) useHTTP2If(ok bool, otherwise connAction) connAction {
	usable := in.http2Usable()
	switch {
	case ok && usable:
		return actionUseHTTP2
	case in.http2.PingSent.IsZero() && (!usable || !in.http2Responded()):
		return actionPing
	}
	return otherwise
}

// http2Usable reports whether the request may use the HTTP/2 connection without a ping.
func (in *choiceInput) http2Usable() bool {
	if in.request.fresh && !in.http2Responded() {
		return false
	}
	if in.http2.Liveness == h2client.Live {
		return true
	}
	return in.http2.Liveness == h2client.Idle && !in.request.write
}

// http2Responded reports whether the HTTP/2 connection has received a frame since the request began.
func (in *choiceInput) http2Responded() bool { return !in.http2.LastFrame.Before(in.request.began) }

// idleUsable reports whether the request may take the newest idle connection. HTTP/1.1 has no ping. So a
// request that would not survive a dead connection relies on the pings of an older HTTP/2 connection.
func (in *choiceInput) idleUsable() bool {
	r := &in.request
	used := in.pool.idleSince
	switch {
	case used.IsZero(), r.fresh, in.mustDial():
		return false
	case !r.write && !r.longRunning, r.began.Sub(used) <= h2client.Recently:
		return true
	}
	return in.http2.Liveness == h2client.Live && !used.Before(in.http2.Dialed)
}

// mustDial reports whether the request may take no pooled connection, even at a connection limit. After a
// GOAWAY, only a new connection shows that a write will not be lost to the server's shutdown.
func (in *choiceInput) mustDial() bool {
	if in.request.upgrade {
		return true
	}
	return in.request.http2Write() && in.within(shutdownWindow, in.http2.LastGoAway)
}

// canFailOver reports whether another server or host could take the request.
func (in *choiceInput) canFailOver() bool { return in.health.Alternative || in.request.failFast }

// slow reports whether a wait that began at the given time is long enough to try something else.
func (in *choiceInput) slow(began time.Time) bool { return !in.within(in.health.DialWait(), began) }

// within reports whether t is less than d ago.
func (in *choiceInput) within(d time.Duration, t time.Time) bool {
	return !t.IsZero() && in.now.Sub(t) < d
}
