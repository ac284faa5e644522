package portforward

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A few idle sessions are kept briefly for reuse. The limits are low because a shared listener allows a
// client ten upgraded connections by default, including its exec sessions.
const (
	maxIdle = 3
	idleFor = 30 * time.Second
)

// maxPerPod bounds the sessions to one pod. SPDY has no flow control here, so one client that does
// not read holds up its whole session. New connections then use another one, or wait.
const maxPerPod = 3

var (
	upgradeGuard     = guard.At("forward: upgrade")
	idleSessionGuard = guard.At("forward: idle session")
)

// pool has a session for each pod in use, whatever the number of ports and targets. It opens
// further ones only while the pod's sessions are stalled.
type pool struct {
	ctx  context.Context // ends the upgrades
	work *sync.WaitGroup
	api  *api

	mu    sync.Mutex
	byPod map[string][]*entry // sessions for new connections, by pod UID; the last is preferred
	idle  []*entry            // the oldest first
}

// entry is a session and its users.
type entry struct {
	uid   string
	ready chan struct{} // closed once session or err is set
	*session
	err error

	// Guarded by pool.mu.
	users   int
	suspect bool // a connection has failed: the session is not kept when idle
	expiry  *time.Timer
}

// acquire returns a session to the pod, which the caller must release.
func (p *pool) acquire(ctx context.Context, to *destination) (*entry, error) {
	p.mu.Lock()
	e := p.choose(to)
	if e == nil {
		p.mu.Unlock()
		return nil, errStalled
	}
	e.users++
	if e.users == 1 {
		e.expiry.Stop()
		p.idle = slices.DeleteFunc(p.idle, func(other *entry) bool { return other == e })
	}
	p.mu.Unlock()

	var err error
	select {
	case <-e.ready:
		err = e.err
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		p.release(e, false)
		return nil, err
	}
	return e, nil
}

// choose returns the session for a new connection, or nil if the pod has maxPerPod sessions and all are
// stalled. The caller holds mu.
func (p *pool) choose(to *destination) *entry {
	for _, e := range slices.Backward(p.byPod[to.uid]) {
		if s := e.opened(); s == nil || s.overdue.Load() == 0 {
			return e
		}
	}
	if len(p.byPod[to.uid]) >= maxPerPod {
		return nil
	}
	e := p.begin(to)
	p.byPod[to.uid] = append(p.byPod[to.uid], e)
	return e
}

// opened returns the session, or nil if its upgrade is under way or has failed.
func (e *entry) opened() *session {
	select {
	case <-e.ready:
		return e.session
	default:
		return nil
	}
}

// heldUp reports whether a slow client holds up one of a pod's sessions.
func (p *pool) heldUp(uid string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.byPod[uid], func(e *entry) bool { return e.opened() != nil && e.session.heldUp() })
}

// demote makes a session that has stalled the last choice, also after it has caught up.
func (p *pool) demote(e *entry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.forget(e) {
		p.byPod[e.uid] = slices.Insert(p.byPod[e.uid], 0, e)
	}
}

// forget removes a session from byPod, and reports whether it was there. The caller holds mu.
func (p *pool) forget(e *entry) bool {
	i := slices.Index(p.byPod[e.uid], e)
	if i < 0 {
		return false
	}
	if p.byPod[e.uid] = slices.Delete(p.byPod[e.uid], i, i+1); len(p.byPod[e.uid]) == 0 {
		delete(p.byPod, e.uid)
	}
	return true
}

// begin starts an upgrade, which counts as a user until it has ended.
func (p *pool) begin(to *destination) *entry {
	e := &entry{uid: to.uid, ready: make(chan struct{}), err: guard.ErrPanicked, users: 1}
	upgradeGuard.GoIn(p.work, func() { e.session, e.err = p.api.upgrade(p.ctx, to.pod) }, func() {
		if e.err != nil {
			p.retire(e)
		}
		if hasCode(e.err, http.StatusTooManyRequests) {
			p.closeIdle(func(*entry) bool { return true })
		}
		p.release(e, false)
		close(e.ready)
	})
	return e
}

// retire takes a failed session out of the pool, so that no new connection uses it. The session is
// closed when its last user releases it.
func (p *pool) retire(e *entry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forget(e)
}

// release undoes acquire. If failed is set, the session is closed once idle, because the pod's sandbox may
// be gone.
func (p *pool) release(e *entry, failed bool) {
	p.mu.Lock()
	e.suspect = e.suspect || failed
	e.users--
	if e.users > 0 {
		p.mu.Unlock()
		return
	}
	p.idle = append(p.idle, e)
	e.expiry = idleSessionGuard.After(idleFor, func() { p.closeIdle(func(other *entry) bool { return other == e }) })
	var surplus *entry
	if e.suspect || !slices.Contains(p.byPod[e.uid], e) {
		surplus = e
	} else if len(p.idle) > maxIdle {
		surplus = p.idle[0]
	}
	closing := p.takeIdle(func(other *entry) bool { return other == surplus })
	p.mu.Unlock()
	closeAll(closing)
}

func (p *pool) closeIdle(match func(*entry) bool) {
	p.mu.Lock()
	closing := p.takeIdle(match)
	p.mu.Unlock()
	closeAll(closing)
}

// takeIdle forgets the idle sessions that match. The caller holds mu.
func (p *pool) takeIdle(match func(*entry) bool) (taken []*session) {
	p.idle = slices.DeleteFunc(p.idle, func(e *entry) bool {
		if !match(e) {
			return false
		}
		e.expiry.Stop()
		p.forget(e)
		if e.session != nil {
			taken = append(taken, e.session)
		}
		return true
	})
	return taken
}

func closeAll(sessions []*session) {
	for _, s := range sessions {
		s.close()
	}
}
