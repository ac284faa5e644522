// Package fairshare keeps one client from using up a limit that all clients share.
package fairshare

import "sync"

// Usage counts how much of a resource each client holds. The zero value is ready to use, and safe for
// concurrent use.
type Usage struct {
	mu       sync.Mutex
	total    int64
	byClient map[string]int64 // has no zero entries
}

// TryAcquire gives a client n more units, unless it would then hold over 7/8 of its available share: limit
// minus the other clients' usage. The client "" stands for all anonymous callers, and may use that whole
// share.
func (u *Usage) TryAcquire(client string, n, limit int64) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	own := u.byClient[client]
	share := limit - (u.total - own)
	if client != "" {
		share -= share / 8
	}
	if own+n > share {
		return false
	}
	u.add(client, n)
	return true
}

// Release returns n units that the client has acquired.
func (u *Usage) Release(client string, n int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.add(client, -n)
}

func (u *Usage) add(client string, n int64) {
	if u.byClient == nil {
		u.byClient = map[string]int64{}
	}
	u.total += n
	if u.byClient[client] += n; u.byClient[client] == 0 {
		delete(u.byClient, client)
	}
}

// Total returns how many units all clients hold together.
func (u *Usage) Total() int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.total
}
