package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// daemon is kuberelay serve with a listener of each kind, and a control socket.
type daemon struct {
	shared, single *proxy
	secure         *proxy // shared, with TLS and a token; to stop it stops the daemon
	control        *caller
	auditFile      string
}

const daemonName = "daemon"

func (e environment) startDaemon(ctx context.Context) (*daemon, error) {
	single, err := launch.FreeAddress("127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	secure, err := launch.FreeAddress("127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	if e.dir, err = os.MkdirTemp(e.dir, "daemon-"); err != nil { // with -before, two run at once
		return nil, err
	}
	socket := filepath.Join(e.dir, "admin.sock")
	shared, err := e.serve(ctx, fewClients, fmt.Sprintf(`- {name: single, address: %q, mode: single, cluster: bench}
- {name: secure, address: %q, mode: shared, cluster: bench, identify: [bearer], tls: {certFile: %[3]q, keyFile: %[3]q}}
`, single, secure, e.origin.certFile), fmt.Sprintf("admin: {controlSocket: %q}\n", socket), e.audited(daemonName))
	if err != nil {
		return nil, err
	}
	d := &daemon{
		auditFile: e.auditFile(daemonName),
		shared:    shared,
		single:    &proxy{addr: single, pid: shared.pid},
		secure:    new(*shared),
		control:   controlCaller(socket),
	}
	d.secure.addr, d.secure.tls, d.secure.token = secure, trusting(e.origin.ca), clientToken
	if err := errors.Join(awaitPort(ctx, single), awaitPort(ctx, secure)); err != nil {
		d.stop()
		return nil, err
	}
	return d, nil
}

func controlCaller(socket string) *caller {
	c := (&proxy{addr: "kuberelay"}).caller()
	c.transport.DisableKeepAlives = true
	c.transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	return c
}

// overHTTP2 returns the secure listener for clients of HTTP/2. To stop it stops the daemon.
func (d *daemon) overHTTP2() *proxy {
	p := *d.secure
	p.http2 = true
	return &p
}

func (d *daemon) stop() { d.shared.stop() }

// ask returns a document of the control socket.
func (d *daemon) ask(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return d.control.fetch(ctx, http.MethodGet, path, nil)
}
