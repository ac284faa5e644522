package listen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"
)

// DefaultMaxConnections is the default of [Options.MaxConnections].
const DefaultMaxConnections = 16384

// DefaultSocketMode lets only the owner connect to a Unix socket.
const DefaultSocketMode fs.FileMode = 0o700

// Options of a listener. The zero value is kubectl proxy's behaviour.
type Options struct {
	// KeepAlive is the period of TCP keep-alive probes on accepted
	// connections. Zero means Go's default, 15 seconds; negative, none.
	KeepAlive time.Duration
	// MaxConnections is how many accepted connections may be open at once;
	// further ones wait in the kernel's queue. Zero means
	// DefaultMaxConnections; negative, no bound.
	MaxConnections int
	// SocketMode is the mode of a Unix socket's file. Zero means
	// DefaultSocketMode. It applies before anyone can connect.
	SocketMode fs.FileMode
	// Log gets a line when the bound on connections is reached. May be nil.
	Log *zap.Logger
}

// Listen opens a listening socket at address:
//
//	127.0.0.1:8001, [::1]:0, localhost:http, :8001    TCP
//	unix:///run/kuberelay.sock, unix:relative.sock    a Unix socket (see [Unix])
//	unix:@name                                        an abstract one (Linux)
//
// Errors are those of package net, as kubectl proxy prints them. Inherited
// sockets have addresses too, see [Inherited].
//
// replaced are sockets that Listen opened without a connection limit, and that the caller is about to close.
// A TCP address may overlap with their addresses.
func Listen(ctx context.Context, address string, o Options, replaced ...net.Listener) (net.Listener, error) {
	var l net.Listener
	var err error
	path, isUnix := strings.CutPrefix(address, "unix:")
	switch network := NetworkOf(ctx); {
	case network != nil && isUnix:
		return network("unix", strings.TrimPrefix(path, "//"))
	case network != nil:
		return network("tcp", address)
	case isUnix:
		l, err = listenUnix(ctx, path, o)
	default:
		var config net.ListenConfig
		setKeepAlive(&config, o.KeepAlive)
		// A multipath connection outlives the socket that it began with, so its
		// peer cannot be identified. Clients fall back to plain TCP.
		config.SetMultipathTCP(false)
		l, err = listenTCP(ctx, config, address, replaced)
	}
	if err != nil {
		return nil, err
	}
	return Bound(l, o), nil
}

// Probe checks that this machine can listen on the host part of a TCP address. It briefly binds an ephemeral
// port, so that it cannot conflict with a process that uses the configured port.
func Probe(ctx context.Context, address string) (net.Addr, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return nil, fmt.Errorf("cannot listen on %s: %w: use one of this host's addresses (see ip address)",
			address, cmp.Or(errors.Unwrap(err), err))
	}
	bound := *l.Addr().(*net.TCPAddr)
	bound.Port, _ = strconv.Atoi(port) // messages name the configured port
	return &bound, l.Close()
}

// Unix returns the address of the Unix socket at path, which may be relative,
// or abstract if it begins with @.
func Unix(path string) string {
	if strings.HasPrefix(path, "/") {
		return "unix://" + path
	}
	return "unix:" + path
}

// Loopback reports whether only this machine's processes can connect to a
// listener's address.
func Loopback(a net.Addr) bool {
	switch a := a.(type) {
	case *net.UnixAddr:
		return true
	case *net.TCPAddr:
		return a.IP.IsLoopback()
	}
	return false
}
