package login

import (
	"context"
	"fmt"
	"net"
	"os"

	"github.com/kuberelay/kuberelay/internal/net/peercred"
)

// otherUserKey is the key under which a connection's context has the reason why it does not
// count as the person's own.
type otherUserKey struct{}

// connected notes who is at the other end of a connection. Another user of this machine could
// otherwise log in as herself, and send her code here: the person would then work under her name.
func (c *callback) connected(ctx context.Context, conn net.Conn) context.Context {
	if c.sameUser == nil {
		return ctx
	}
	if err := c.sameUser(conn); err != nil {
		return context.WithValue(ctx, otherUserKey{}, err)
	}
	return ctx
}

// userCheck returns what refuses connections of other users, or nil where the system does not say
// whose a connection is. That is found out with a connection of our own: a single one whose user is
// unknown may be a stranger's who has closed it.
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
		switch {
		case !found: // somebody was faster, and has to come again
		case p.Known:
			return func(c net.Conn) error { return sameUser(of(c)) }, nil
		default:
			return nil, nil
		}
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
