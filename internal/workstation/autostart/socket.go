package autostart

import (
	"errors"
	"fmt"
	"net"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/frontend"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/net/peercred"
)

// SocketName is the name of the sockets that OwnerOnly returns.
const SocketName = "proxy"

// OwnerOnly returns the inherited sockets under SocketName. They accept only connections from uid. Even
// root is refused, because a port forwarder that runs as root may serve any user. secure may be nil.
func OwnerOnly(in listen.Inherited, uid int, secure *frontend.OptionalTLS, log *zap.Logger) (listen.Inherited, error) {
	o := &owner{gate: frontend.NewGate(frontend.GateOptions{
		UIDs: []uint32{uint32(uid)}, TLS: secure, Log: log,
		Refusal: func(who string) string { return fmt.Sprintf("this port is for user ID %d alone, and %s", uid, who) },
	})}
	var sockets []net.Listener
	for _, listeners := range in {
		for _, l := range listeners {
			if err := peercred.Check(l); err != nil && listen.Loopback(l.Addr()) {
				log.Warn("this system cannot say which user connects, so every request is refused: use kuberelay run instead",
					zap.Stringer("address", l.Addr()), zap.Error(err))
			}
			sockets = append(sockets, ownedListener{l, o})
		}
	}
	if len(sockets) == 0 {
		return nil, errors.New("systemd has passed no socket: kuberelay autostart sets that up")
	}
	o.held = make(chan net.Conn, len(sockets))
	return listen.Inherited{SocketName: sockets}, nil
}

// owner is the state that all of the user's sockets share.
type owner struct {
	gate *frontend.Gate
	held chan net.Conn // accepted by [Await], at most one for each socket
}

// ownedListener accepts its owner's connections.
type ownedListener struct {
	net.Listener
	*owner
}

// Duplicate returns a separate listener on the socket; see listen.Inherited.
func (l ownedListener) Duplicate() (net.Listener, error) {
	duplicate, err := listen.Duplicate(l.Listener)
	if err != nil {
		return nil, err
	}
	return ownedListener{duplicate, l.owner}, nil
}

// accept returns the owner's next connection from the socket.
func (l ownedListener) accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.gate.Admit(c) {
			return c, nil
		}
	}
}
