package verdicts

import (
	"io"
	"net"
)

// addLoadBalancer makes the kubeconfig's server a TCP load balancer, which uses the first server that accepts.
func (w *world) addLoadBalancer() {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(w.t, err)
	w.t.Cleanup(func() { _ = l.Close() })
	w.server = "https://" + l.Addr().String()
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go w.balance(client)
		}
	}()
}

func (w *world) balance(client net.Conn) {
	defer client.Close()
	for _, s := range w.servers {
		server, err := net.Dial("tcp", s.Addr)
		if err != nil {
			continue
		}
		go func() {
			_, _ = io.Copy(server, client)
			_ = server.Close()
		}()
		_, _ = io.Copy(client, server)
		return
	}
}
