// Package socketgroup tells whether a user is in the control socket's group, whose members are operators.
package socketgroup

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/os/accounts"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// lookupTTL is how long the result of a lookup is used, also of one that has failed.
	lookupTTL     = 30 * time.Second
	lookupTimeout = 10 * time.Second
	// maxUsers limits the cache, and with it the programs that callers can cause to run, because one process can
	// have tens of thousands of uids in a user namespace.
	maxUsers = 64
)

var lookupGuard = guard.At("lookup of operators")

// Group is the group that owns a socket. It is safe for concurrent use.
type Group struct {
	socket   string
	log      *zap.Logger
	life     context.Context // ends the lookups
	groupsOf func(ctx context.Context, uid uint32) ([]uint32, error)

	warnOfFullCache sync.Once

	mu     sync.Mutex
	recent map[uint32]*lookup // guarded by mu
}

// lookup asks for the groups of a user.
type lookup struct {
	began    time.Time
	previous []uint32 // the result of the lookup just before, which counts until this one is done
	done     chan struct{}
	gids     []uint32 // written before done is closed
}

// New returns the Group of the socket at a path, which need not exist yet. Lookups end with life.
func New(life context.Context, socket string, log *zap.Logger) *Group {
	return &Group{socket: socket, log: log, life: life, groupsOf: groupsOf, recent: make(map[uint32]*lookup)}
}

// Has reports whether a user is in the group that owns the socket now. It waits for the system's user database for at
// most a second, and no longer than ctx allows. A user who cannot be looked up is not in the group.
func (g *Group) Has(ctx context.Context, uid uint32) bool {
	_, gid, known := fileperm.Owner(g.socket)
	if !known {
		return false
	}
	l := g.find(uid)
	if l == nil {
		g.warnOfFullCache.Do(func() {
			g.log.Warn("too many users have read the status within a short time: further ones are not recognized as operators")
		})
		return false
	}
	select {
	case <-l.done:
	case <-ctx.Done():
	case <-time.After(time.Until(l.began.Add(accounts.Wait))):
	}
	return slices.Contains(l.result(), uint32(gid))
}

func (l *lookup) result() []uint32 {
	select {
	case <-l.done:
		return l.gids
	default:
		return l.previous
	}
}

// find returns a user's current lookup, and starts one if there is none. It returns nil if the cache is full.
func (g *Group) find(uid uint32) *lookup {
	g.mu.Lock()
	defer g.mu.Unlock()
	last := g.recent[uid]
	if last != nil && time.Since(last.began) < lookupTTL {
		return last
	}
	l := &lookup{began: time.Now(), done: make(chan struct{})}
	if last != nil && time.Since(last.began) < lookupTTL+lookupTimeout { // so that an open page does not flicker
		l.previous = last.result()
	}
	maps.DeleteFunc(g.recent, func(_ uint32, l *lookup) bool { return time.Since(l.began) >= lookupTTL+lookupTimeout })
	if g.recent[uid] == nil && len(g.recent) >= maxUsers {
		return nil
	}
	g.recent[uid] = l
	lookupGuard.Go(func() { l.gids = g.lookUp(uid) }, func() { close(l.done) })
	return l
}

func (g *Group) lookUp(uid uint32) []uint32 {
	ctx, cancel := context.WithTimeout(g.life, lookupTimeout)
	defer cancel()
	gids, err := g.groupsOf(ctx, uid)
	if err != nil && g.life.Err() == nil {
		g.log.Warn("cannot look up the groups of a caller, who is therefore not recognized as an operator",
			zap.Uint32("uid", uid), zap.Error(err))
	}
	return gids
}

// groupsOf returns no groups for a uid without an account, such as that of a container.
func groupsOf(ctx context.Context, uid uint32) ([]uint32, error) {
	u, _ := accounts.UserWithID(ctx, strconv.FormatUint(uint64(uid), 10)) // the only other failure is a timeout
	if u == nil {
		return nil, ctx.Err()
	}
	return accounts.GroupIDs(ctx, u.Username)
}
