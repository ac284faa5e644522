// Package distance puts a network delay in front of a TCP server on loopback. It needs no privileges.
package distance

import (
	"bytes"
	"net"
	"sync"
	"time"
)

// Open returns an address at which a server is a round trip away. stop waits until the
// connections have ended.
func Open(server string, roundTrip time.Duration) (addr string, stop func(), err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	var carrying sync.WaitGroup
	carrying.Go(func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			carrying.Go(func() {
				defer near.Close()
				if far, err := net.Dial("tcp", server); err == nil {
					carryLate(near, far, roundTrip)
				}
			})
		}
	})
	return l.Addr().String(), func() {
		l.Close()
		carrying.Wait()
	}, nil
}

// carryLate joins a client's new connection to a server's, until one of them
// ends. On loopback, the client has its connection at once. So its first bytes also wait for the
// round trip that TCP's handshake would have taken.
func carryLate(client, server net.Conn, roundTrip time.Duration) {
	established := time.Now().Add(roundTrip)
	var both sync.WaitGroup
	both.Go(func() { copyLate(server, client, established, roundTrip/2) })
	copyLate(client, server, established, roundTrip/2)
	both.Wait()
}

// copyLate delivers each piece with a delay, and then closes the receiver's
// connection. Pieces do not wait for each other. None counts as sent before earliest.
func copyLate(to, from net.Conn, earliest time.Time, delay time.Duration) {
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
			onTheWay <- piece{bytes.Clone(buffer[:n]), time.Now().Add(max(0, time.Until(earliest)) + delay)}
		}
	}()
	defer to.Close()
	for p := range onTheWay {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.bytes) // if the receiver is gone, the other direction ends this one
	}
}
