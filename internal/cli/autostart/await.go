package autostart

import (
	"net"
	"net/http"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var awaiting = guard.At("wait for the kubeconfig")

// Await stands in for a proxy that cannot start: if it exited, systemd would start it again and
// again, while clients hang at the socket. in is a result of [OwnerOnly]. For each connection,
// Await calls problem, and answers 503 with its text. It returns once that text is empty, and leaves
// the connection to whoever accepts next.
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
		awaiting.Join(&all, func() {
			defer stop()
			l.await(problem)
		})
	}
	all.Wait()
	return nil
}

// await also returns if the socket fails. The proxy then reports that, or its own problem.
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
		l.refusals <- struct{}{} // the owner's connections wait for their answer
		l.answer(c, http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, "kuberelay: "+text)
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
