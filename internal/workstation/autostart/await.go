package autostart

import (
	"net"
	"sync"

	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var kubeconfigWaitGuard = guard.At("wait for the kubeconfig")

// Await serves the sockets while the proxy cannot start. If the process exited instead, systemd would
// restart it in a loop while clients hang. in must come from [OwnerOnly]. For each connection, Await calls
// problem, and sends the text in a 503. Once the text is empty, it returns, and the next Accept gets that
// connection.
func Await(in listen.Inherited, problem func() string) error {
	var sockets []ownedListener
	stop := func() {
		for _, l := range sockets {
			l.Close()
		}
	}
	defer stop()
	for _, original := range in[SocketName] {
		l, err := original.(ownedListener).Duplicate()
		if err != nil {
			return err
		}
		sockets = append(sockets, l.(ownedListener))
	}
	var all sync.WaitGroup
	for _, l := range sockets {
		kubeconfigWaitGuard.GoIn(&all, func() {
			defer stop()
			l.await(problem)
		})
	}
	all.Wait()
	return nil
}

// await implements [Await] for one socket. It also returns if the socket fails; the proxy then reports
// that error, or the reason why it cannot start.
func (l ownedListener) await(problem func() string) {
	for {
		c, err := l.accept()
		if err != nil {
			return
		}
		text := problem()
		if text == "" {
			l.held <- c
			return
		}
		l.gate.Unavailable(c, text)
	}
}

// Accept returns the owner's next connection.
func (l ownedListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.held:
		return c, nil
	default:
		return l.accept()
	}
}
