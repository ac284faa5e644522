package upstream

import "sync"

// maxReconnects is how many repeated reads a server gets at a time. It bounds the extra load on a
// server that is merely slow. One client gets only one of them, because its read may hang for a
// reason of its own.
const maxReconnects = 2

// Reconnect waits for a client's turn to send a read again over a new connection. It returns false
// if the read gets its response first.
func (u *Upstream) Reconnect(client string, answered <-chan struct{}) (release func(), ok bool) {
	turn := u.turns.ref(client, 1)
	if acquire(turn, answered) {
		if acquire(u.reconnects, answered) {
			return func() { <-u.reconnects; <-turn; u.turns.ref(client, -1) }, true
		}
		<-turn
	}
	u.turns.ref(client, -1)
	return nil, false
}

func acquire(semaphore chan<- struct{}, canceled <-chan struct{}) bool {
	select {
	case semaphore <- struct{}{}:
		return true
	case <-canceled:
		return false
	}
}

// clientTurns has a semaphore of size one for each client that holds or awaits its turn.
type clientTurns struct {
	mu       sync.Mutex
	byClient map[string]*clientTurn
}

type clientTurn struct {
	semaphore chan struct{}
	refs      int
}

// ref adds delta to the reference count of a client's semaphore, and returns the semaphore.
func (c *clientTurns) ref(client string, delta int) chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	turn := c.byClient[client]
	if turn == nil {
		turn = &clientTurn{semaphore: make(chan struct{}, 1)}
		c.byClient[client] = turn
	}
	if turn.refs += delta; turn.refs == 0 {
		delete(c.byClient, client)
	}
	return turn.semaphore
}
