package main

import (
	"bytes"
	"context"
	"net"
	"path/filepath"
	"sync"
	"time"
)

// roundTrip is the distance of the cluster in the part "run-distant".
const roundTrip = 100 * time.Millisecond

// measureDistantCommand is measureCommand with the first origin a round trip away.
func measureDistantCommand(ctx context.Context, e environment, p *proxy) ([]float64, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	var carrying sync.WaitGroup
	defer carrying.Wait()
	defer l.Close()
	origin := e.origin.addrs[0]
	carrying.Go(func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			carrying.Go(func() {
				defer near.Close()
				if far, err := net.Dial("tcp", origin); err == nil {
					carryLate(near, far)
				}
			})
		}
	})
	e.origin = &origins{addrs: []string{l.Addr().String()}, ca: e.origin.ca}
	e.kubeconfig = filepath.Join(e.dir, "kubeconfig-distant")
	if err := e.writeKubeconfig(); err != nil {
		return nil, err
	}
	return measureCommand(ctx, e, p)
}

// carryLate joins a client's new connection to a server's, as a long line would, until one of them
// ends. On loopback, the client has its connection at once. So its first bytes also wait for the
// round trip that TCP's handshake would have taken.
func carryLate(client, server net.Conn) {
	established := time.Now().Add(roundTrip)
	var both sync.WaitGroup
	both.Go(func() { copyLate(server, client, established) })
	copyLate(client, server, established)
	both.Wait()
}

// copyLate delivers each piece half a round trip after it was sent, and then closes the receiver's
// connection. Pieces do not wait for each other. None counts as sent before earliest.
func copyLate(to, from net.Conn, earliest time.Time) {
	type piece struct {
		bytes []byte
		due   time.Time
	}
	onTheWay := make(chan piece, 1024)
	go func() {
		defer close(onTheWay)
		buffer := make([]byte, 32<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			onTheWay <- piece{bytes.Clone(buffer[:n]), time.Now().Add(max(0, time.Until(earliest)) + roundTrip/2)}
		}
	}()
	defer to.Close()
	for p := range onTheWay {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.bytes) // if the receiver is gone, the other direction ends this one
	}
}
