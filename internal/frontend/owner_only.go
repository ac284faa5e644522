package frontend

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/net/peercred"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// ownerOnlyListener is a socket whose Accept applies [config.Listener.OwnerOnly].
type ownerOnlyListener struct {
	net.Listener
	front *Listener
	gate  func() *Gate // returns nil if the socket serves all users
}

// forOwner returns a socket that serves only the owner, whenever the listener's configuration says so.
func (l *Listener) forOwner(socket net.Listener) net.Listener {
	o := &ownerOnlyListener{socket, l, sync.OnceValue(func() *Gate { return l.ownerGate(socket) })}
	o.currentGate() // a warning belongs to the start, and not to the first connection
	return o
}

// currentGate returns nil if all users are served.
func (o *ownerOnlyListener) currentGate() *Gate {
	if c := &o.front.service.Load().Config; !c.OwnerOnly || c.Mode != config.Single {
		return nil
	}
	return o.gate()
}

// Accept implements [net.Listener].
func (o *ownerOnlyListener) Accept() (net.Conn, error) {
	for {
		c, err := o.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if gate := o.currentGate(); gate == nil || gate.Admit(c) {
			return c, nil
		}
	}
}

// ownerGate returns the gate for a socket, or nil if that serves all users. A pod's containers share its loopback
// addresses on purpose, and often have different user IDs.
func (l *Listener) ownerGate(socket net.Listener) *Gate {
	if !isOpenToLocalUsers(socket.Addr()) || fileperm.InPod() {
		return nil
	}
	if err := peercred.Check(socket); err != nil {
		l.log.Warn("this system cannot say which user connects, so all of its users can use this kubeconfig's credential: "+
			"use --unix-socket with a path to keep them out, or --all-users to accept that",
			zap.Stringer("address", socket.Addr()), zap.Error(err))
		return nil
	}
	owner := uint32(os.Geteuid())
	uids := []uint32{owner, 0}
	if caller, err := strconv.ParseUint(os.Getenv("SUDO_UID"), 10, 32); err == nil {
		uids = append(uids, uint32(caller))
	}
	return NewGate(GateOptions{UIDs: uids, Log: l.log, Refusal: func(who string) string {
		return fmt.Sprintf("this proxy serves only its owner (user ID %d) and root, and %s; "+
			"to give all users of this machine its permissions, start it with --all-users", owner, who)
	}})
}

// isOpenToLocalUsers reports whether every user of this machine can connect to an address, and nobody else. A
// socket in Linux's abstract namespace has no file whose mode could keep a user out.
func isOpenToLocalUsers(a net.Addr) bool {
	switch a := a.(type) {
	case *net.TCPAddr:
		return a.IP.IsLoopback()
	case *net.UnixAddr:
		return runtime.GOOS == "linux" && strings.HasPrefix(a.Name, "@")
	}
	return false
}
