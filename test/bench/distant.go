package main

import (
	"bytes"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"time"
)

const (
	// roundTrip is the distance of a distant cluster.
	roundTrip = 100 * time.Millisecond
	// pluginTime is how long the credential plugin takes.
	pluginTime = 500 * time.Millisecond
)

// distantWithPlugin is distant, and the kubeconfig's token comes from an exec plugin.
func (e environment) distantWithPlugin() (environment, error) {
	const version = "client.authentication.k8s.io/v1"
	script := fmt.Sprintf(`sleep %v; echo '{"apiVersion":%q,"kind":"ExecCredential","status":{"token":%q}}'`, pluginTime.Seconds(), version, token)
	e.user = fmt.Sprintf("exec: {apiVersion: %s, interactiveMode: Never, command: sh, args: [-c, %q]}", version, script)
	return e.distant()
}

// distant returns an environment whose only origin is the first one, a round trip away. The caller
// stops the origins.
func (e environment) distant() (environment, error) {
	addr, stop, err := openLongLine(e.origin.addrs[0])
	if err != nil {
		return e, err
	}
	return e.withOriginAt(addr, stop)
}

// withOriginAt returns an environment whose only origin is the first one, at another address.
func (e environment) withOriginAt(addr string, stop func()) (_ environment, err error) {
	e.near = new(e)
	e.origin, e.origins = &origins{addrs: []string{addr}, ca: e.origin.ca, certFile: e.origin.certFile, stop: stop}, 1
	e.kubeconfig = filepath.Join(e.dir, "kubeconfig-distant")
	if err = e.writeKubeconfig(); err != nil {
		stop()
	}
	return e, err
}

// openLongLine returns an address at which a server is a round trip away. stop waits until the
// connections have ended.
func openLongLine(server string) (addr string, stop func(), err error) {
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
					carryLate(near, far)
				}
			})
		}
	})
	return l.Addr().String(), func() {
		l.Close()
		carrying.Wait()
	}, nil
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
