package login

import (
	"context"
	"fmt"
	"net"
	"os"

	"github.com/kuberelay/kuberelay/internal/net/peercred"
)

// otherUserKey is the context key for the error that says why a connection is not from this user.
type otherUserKey struct{}

// connected checks the Unix user at the other end of a connection. Otherwise another local user could send their
// own authorization code here, and the person would then work under that user's identity. A connection through
// the person's own OpenSSH tunnel passes, because sshd opens it as that user.
func (c *callback) connected(ctx context.Context, conn net.Conn) context.Context {
	if c.sameUser == nil {
		return ctx
	}
	if err := c.sameUser(conn); err != nil {
		return context.WithValue(ctx, otherUserKey{}, err)
	}
	return ctx
}

// userCheck returns a function that rejects other users' connections, or nil if the system does not report
// a connection's user. It tests for that with its own connection. Deciding per connection would be unsafe,
// because the user is also unknown if an attacker has already closed the connection.
func (l *Login) userCheck(ctx context.Context, at net.Listener) (func(net.Conn) error, error) {
	of := l.peer
	if of == nil {
		of = peercred.Of
	}
	var dialer net.Dialer
	ours, err := dialer.DialContext(ctx, "tcp", at.Addr().String())
	if err != nil {
		return nil, err
	}
	defer ours.Close()
	for {
		accepted, err := at.Accept()
		if err != nil {
			return nil, err
		}
		found := accepted.RemoteAddr().String() == ours.LocalAddr().String()
		p := of(accepted)
		accepted.Close()
		if !found {
			continue // another client connected first, and has to retry
		}
		if !p.Known {
			return nil, nil
		}
		return func(c net.Conn) error { return sameUser(of(c)) }, nil
	}
}

func sameUser(p peercred.Peer) error {
	switch {
	case !p.Known:
		return fmt.Errorf("it is not known which user sent it (%s)", p.Why)
	case int(p.UID) != os.Geteuid():
		return fmt.Errorf("it is from user ID %d, and you are %d", p.UID, os.Geteuid())
	}
	return nil
}
