// Package firewall gives a test a dial func whose way to some addresses can be cut.
package firewall

import (
	"context"
	"net"
	"os"
	"sync"
	"syscall"
)

// Rule is what happens on the way to an address.
type Rule int

// The rules. Under both that cut, open connections hang until the way is open again.
const (
	Open   Rule = iota
	Drop        // new connections hang
	Refuse      // new connections are refused
)

// Firewall is open until [Firewall.Set]. The zero value is ready.
type Firewall struct {
	// Dialer opens the connections. Default: a [net.Dialer].
	Dialer func(ctx context.Context, network, address string) (net.Conn, error)

	mu      sync.Mutex
	rules   map[string]Rule
	changed chan struct{}
}

// Set applies a rule to addresses.
func (f *Firewall) Set(rule Rule, addresses ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.rules == nil {
		f.rules = make(map[string]Rule)
	}
	for _, a := range addresses {
		f.rules[a] = rule
	}
	if f.changed != nil {
		close(f.changed)
		f.changed = nil
	}
}

func (f *Firewall) rule(address string) (Rule, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.changed == nil {
		f.changed = make(chan struct{})
	}
	return f.rules[address], f.changed
}

// Dial is [net.Dialer.DialContext] behind the firewall.
func (f *Firewall) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	dial := f.Dialer
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	for {
		rule, changed := f.rule(address)
		switch rule {
		case Open:
			c, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			closed := make(chan struct{})
			return &conn{Conn: c, firewall: f, address: address, closed: closed, end: sync.OnceFunc(func() { close(closed) })}, nil
		case Refuse:
			return nil, &net.OpError{Op: "dial", Net: network, Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		case Drop:
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
		}
	}
}

// conn holds back what arrives while the way is cut.
type conn struct {
	net.Conn
	firewall *Firewall
	address  string
	closed   chan struct{}
	end      func()
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	for !os.IsTimeout(err) {
		rule, changed := c.firewall.rule(c.address)
		if rule == Open {
			break
		}
		select {
		case <-changed:
		case <-c.closed:
			return 0, net.ErrClosed
		}
	}
	return n, err
}

func (c *conn) Close() error {
	c.end()
	return c.Conn.Close()
}

// CloseWrite is that of the TCP connection.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
