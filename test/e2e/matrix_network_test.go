//go:build matrix

package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

// ownNetwork is a network namespace with only a loopback interface, and a DNS server that
// its processes use. One thread of this process is in the namespace.
type ownNetwork struct {
	t     *testing.T
	file  string      // of the namespace
	calls chan func() // nil ends the thread
	names sync.Map    // from a name with its final dot to a []string of IPv4 addresses
}

func newOwnNetwork(t *testing.T) *ownNetwork {
	t.Helper()
	if err := namespacesWork(); err != nil {
		t.Skipf("no network namespaces: %v", err)
	}
	n := &ownNetwork{t: t, calls: make(chan func())}
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread and its namespace end together
		for call := <-n.calls; call != nil; call = <-n.calls {
			call()
		}
	}()
	t.Cleanup(func() { n.calls <- nil })
	check(t, n.do(func() error {
		n.file = fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), syscall.Gettid())
		return syscall.Unshare(syscall.CLONE_NEWNET)
	}))
	check(t, n.do(func() error { return ip("link", "set", "lo", "up") }))
	var dns net.PacketConn
	check(t, n.do(func() (err error) {
		dns, err = net.ListenPacket("udp", "127.0.0.1:53")
		return err
	}))
	t.Cleanup(func() { dns.Close() })
	go n.serveDNS(dns)
	return n
}

// do calls f in the namespace. The sockets that f opens, and the processes that it starts,
// stay there.
func (n *ownNetwork) do(f func() error) error {
	done := make(chan error, 1)
	n.calls <- func() { done <- f() }
	return <-done
}

// resolve sets the addresses of a name.
func (n *ownNetwork) resolve(name string, addresses ...string) {
	n.names.Store(name+".", slices.Clone(addresses))
}

func (n *ownNetwork) serveDNS(conn net.PacketConn) {
	packet := make([]byte, 1500)
	for {
		size, from, err := conn.ReadFrom(packet)
		if err != nil {
			return // closed
		}
		var query dnsmessage.Message
		if query.Unpack(packet[:size]) != nil || len(query.Questions) != 1 {
			continue
		}
		q := query.Questions[0]
		answer := dnsmessage.Message{ID: query.ID, Response: true, Authoritative: true, Questions: query.Questions}
		if addresses, known := n.names.Load(q.Name.String()); !known {
			answer.RCode = dnsmessage.RCodeNameError
		} else if q.Type == dnsmessage.TypeA {
			for _, a := range addresses.([]string) {
				answer.Answers = append(answer.Answers, dnsmessage.Resource{
					Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: 1},
					Body:   &dnsmessage.AResource{A: netip.MustParseAddr(a).As4()},
				})
			}
		}
		if packed, err := answer.Pack(); err == nil {
			_, _ = conn.WriteTo(packed, from) // the resolver asks again
		}
	}
}

// startRelay runs `kuberelay proxy` in the namespace.
func (n *ownNetwork) startRelay(args ...string) *relay {
	n.t.Helper()
	conf := filepath.Join(n.t.TempDir(), "resolv.conf")
	check(n.t, os.WriteFile(conf, []byte("nameserver 127.0.0.1\n"), 0o600))
	r := startRelayWith(n.t, []string{
		"nsenter", "--net=" + n.file, "unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@"`, conf,
		"env", "GODEBUG=netdns=go", "NO_PROXY=*",
	}, args...)
	transport := &http.Transport{MaxIdleConnsPerHost: 256, DialContext: func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = n.do(func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}}
	r.as = &caller{http: &http.Client{Transport: transport}}
	r.adminVia = &http.Client{Transport: transport, Timeout: adminClient.Timeout}
	return r
}
