//go:build slow

package sim

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// hostFirewall blocks a host's connections to some ports.
type hostFirewall struct {
	net  *network
	host string
	rule atomic.Pointer[firewallRule] // nil: everything passes
	hits atomic.Int64                 // connection attempts that it has blocked
}

type firewallRule struct {
	ports []int
	drops bool // packets are lost; otherwise they get a reset
}

func (w *hostFirewall) block(rule firewallRule) {
	w.rule.Store(&rule)
	for _, l := range w.matching(&rule) {
		if rule.drops {
			l.Update(func() { l.muted = true })
			time.AfterFunc(kernelGiveUp, l.giveUp)
		} else {
			l.fail(syscall.ECONNRESET)
		}
	}
}

func (w *hostFirewall) unblock() {
	rule := w.rule.Swap(nil)
	for _, l := range w.matching(rule) {
		l.heal()
	}
}

func (w *hostFirewall) matching(rule *firewallRule) []*link {
	return w.net.of(func(l *link) bool {
		return l.from.name == w.host && slices.Contains(rule.ports, l.host.address.Port)
	})
}

// filter applies the rule to new connections.
func (w *hostFirewall) filter(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		port := int(netip.MustParseAddrPort(address).Port())
		for {
			c, err := dial(ctx, network, address) // first, because a rule may begin meanwhile
			rule := w.rule.Load()
			if err != nil || rule == nil || !slices.Contains(rule.ports, port) {
				return c, err
			}
			c.Close()
			w.hits.Add(1)
			if !rule.drops {
				return nil, &net.OpError{Op: "dial", Net: network, Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
			}
			select {
			case <-time.After(time.Second): // the kernel repeats its SYN
			case <-ctx.Done():
				return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
			}
		}
	}
}
