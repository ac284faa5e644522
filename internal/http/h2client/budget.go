package h2client

import "sync"

// What all streams of the process, and those of one client, may keep beyond streamWindow each.
const (
	processBytes = 512 << 20
	clientBytes  = processBytes / 4
)

// part is a divisor of both limits. New streams, most of which are short, leave room for busy ones.
// Those leave room for the windows that quiet streams still have.
type part int

const (
	forNewStreams  part = 4
	forBusyStreams part = 2
	wholeBudget    part = 1
)

// budget counts the bytes that streams are charged for. It is safe for concurrent use.
type budget struct {
	mu       sync.Mutex
	total    int            // guarded by mu
	byClient map[string]int // guarded by mu; has no zeros
}

var processBudget = budget{byClient: make(map[string]int)}

// add charges a client, unless that would exceed the part of a limit. A negative n always succeeds.
func (b *budget) add(client string, n int, within part) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	own := b.byClient[client] + n
	if n > 0 && (b.total+n > processBytes/int(within) || own > clientBytes/int(within)) {
		return false
	}
	b.total += n
	if b.byClient[client] = own; own == 0 {
		delete(b.byClient, client)
	}
	return true
}
