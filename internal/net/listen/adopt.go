package listen

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
)

// adoptOrListen returns the inherited sockets that are bound to address, or opens a new socket if there is
// none.
func (in Inherited) adoptOrListen(
	ctx context.Context, address string, o Options, replaced []net.Listener,
) ([]net.Listener, error) {
	var adopted []net.Listener
	conflict := ""
	for _, name := range slices.Sorted(maps.Keys(in)) {
		for _, l := range in[name] {
			switch bound := l.Addr(); {
			case Is(ctx, address, bound):
				if err := checkMode(bound, name, o); err != nil {
					return nil, err
				}
				adopted = append(adopted, l)
			case hasPort(ctx, address, bound):
				replaced = nil // systemd keeps its socket open, so the new one must not overlap with it
				conflict = fmt.Sprintf("; systemd's socket %s listens on %s: give its ListenStream= and the listener the same address (docs/install.md#socket-activation)",
					name, bound)
			}
		}
	}
	if len(adopted) > 0 {
		return duplicateAll(address, adopted, o)
	}
	l, err := Listen(ctx, address, o, replaced...)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, conflict)
	}
	return []net.Listener{l}, nil
}

// Is reports whether a socket is bound to an address in the form of [Listen]. The unspecified
// addresses of IPv4 and IPv6 count as one, as they do in package net.
func Is(ctx context.Context, address string, bound net.Addr) bool {
	if path, unix := strings.CutPrefix(address, "unix:"); unix {
		socket, ok := bound.(*net.UnixAddr)
		if !ok {
			return false
		}
		path = strings.TrimPrefix(path, "//")
		if path == socket.Name {
			return true
		}
		info, err := os.Stat(path) // the path may lead through a symlink, such as /var/run
		return err == nil && isFile(socket.Name, info)
	}
	if !hasPort(ctx, address, bound) {
		return false
	}
	own := bound.(*net.TCPAddr).IP
	host, _, _ := net.SplitHostPort(address)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return own == nil || own.IsUnspecified()
	}
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // Listen reports a failure
	return slices.ContainsFunc(ips, own.Equal)
}

// hasPort reports whether host:port has the port of a bound TCP address.
func hasPort(ctx context.Context, address string, bound net.Addr) bool {
	tcp, ok := bound.(*net.TCPAddr)
	_, service, err := net.SplitHostPort(address)
	if !ok || err != nil {
		return false
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "tcp", service)
	return err == nil && port == tcp.Port
}

// CheckMode returns an error if address names an inherited Unix socket that lets more users connect than mode
// does. Only systemd can change that socket's mode.
func (in Inherited) CheckMode(address string, mode os.FileMode) error {
	for name, sockets := range in {
		for _, l := range sockets {
			if bound := l.Addr(); bound.Network() == "unix" && Is(context.Background(), address, bound) {
				return checkMode(bound, name, Options{SocketMode: mode})
			}
		}
	}
	return nil
}

// checkMode returns an error if an inherited Unix socket lets more users connect than the listener's
// mode does. The mode may be all that protects a credential.
func checkMode(bound net.Addr, name string, o Options) error {
	const othersConnect = 0o022
	want := orDefault(o.SocketMode)
	if info, err := os.Stat(bound.String()); err == nil && info.Mode()&^want&othersConnect != 0 {
		return fmt.Errorf("listen %s: systemd's socket %s has mode %04o, which admits more users than the listener's socketMode, %04o: change that, or the unit's SocketMode=",
			bound, name, info.Mode().Perm(), want)
	}
	return nil
}
