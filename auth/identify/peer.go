package identify

import (
	"sync/atomic"

	"github.com/kuberelay/kuberelay/internal/cred/crl"
)

// Peer is what is known about the other end of a connection. It is determined once, when the
// connection is accepted, and never changes.
type Peer struct {
	// UID is the user ID of the peer's process; it means nothing unless
	// UIDKnown.
	UID uint32

	// UIDKnown is true if the kernel reported UID for this connection.
	UIDKnown bool

	// Why says why the user ID is unknown. It is for the log, not for the client. Empty
	// if UIDKnown.
	Why string

	// Unix is true for connections of a Unix socket.
	Unix bool

	// Loopback is true for TCP connections from this machine.
	Loopback bool

	// Stale is true if the client certificate of the connection was verified with a CA that has been
	// replaced since.
	Stale bool

	// Revocations points to the current revocation lists for client certificates. If it is nil or
	// holds nil, there are none.
	Revocations *atomic.Pointer[crl.Lists]
}

// local reports whether the peer is a process of this machine, whose user ID the
// kernel knows.
func (p *Peer) local() bool { return p.Unix || p.Loopback }
