package parity

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"time"
)

// These checks show that a world is as bad as it says. They use kubectl proxy's copy of it.

// proveLimit checks that the load balancer serves exactly connectionLimit connections. No proxy runs yet.
func (n *network) proveLimit() {
	config := n.TLSConfig()
	config.ServerName = certificateName
	for i := range connectionLimit + 1 {
		conn, err := n.dial(firstAddress + ":443")
		if err == nil {
			defer conn.Close()
			waitLimit := requestTimeout
			if i == connectionLimit {
				waitLimit = time.Second
			}
			conn.SetDeadline(time.Now().Add(waitLimit))
			err = tls.Client(conn, config).Handshake()
		}
		if (err == nil) != (i < connectionLimit) {
			n.t.Fatalf("this world shows nothing: connection %d came to %v", i+1, err)
		}
	}
}

// idleConnection opens a connection that has had a request. The func checks that it has been cut.
func (n *network) idleConnection() (prove func()) {
	config := n.TLSConfig()
	config.ServerName = certificateName
	raw, err := n.dial(n.listening[0] + ":443")
	check(n.t, err)
	n.t.Cleanup(func() { raw.Close() })
	conn := tls.Client(raw, config)
	_, err = conn.Write([]byte("GET /version HTTP/1.1\r\nHost: " + serverName + "\r\n\r\n"))
	check(n.t, err)
	return func() {
		conn.SetDeadline(time.Now().Add(time.Second))
		for err == nil {
			_, err = conn.Read(make([]byte, 4096))
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			n.t.Error("this world shows nothing: an idle connection was not cut")
		}
	}
}

// proveFeatures checks what kubectl proxy's first requests can show.
func (p *proxy) proveFeatures() {
	var delay time.Duration
	if p.slowNames {
		delay += slowLookup
	}
	if p.slowEgress {
		delay += slowTunnel
	}
	if a := p.ask(read(configMaps + "?limit=1")); !a.succeeded() || a.took < delay {
		p.t.Fatalf("this world shows nothing: kubectl proxy's first read came to %v, want a success after at least %v\n%s", a, delay, p.output("proxy"))
	}
	if a := p.ask(read("/readyz")); p.health != 0 && (a.code != p.health || a.body == "ok") {
		p.t.Fatalf("this world shows nothing: /readyz came to %v", a)
	}
	if a := p.ask(read("/api/v1/namespaces/kube-system")); (a.code == http.StatusForbidden) != p.fewRights {
		p.t.Fatalf("this world shows nothing: the read of kube-system came to %v", a)
	}
	if p.ipv6Off || p.ipv6Lost {
		if conn, err := p.dial(net.JoinHostPort(addressOfIPv6, "443")); err == nil {
			conn.Close()
			p.t.Fatal("this world shows nothing: IPv6 works")
		}
	}
}
