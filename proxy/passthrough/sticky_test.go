//go:build slow

package passthrough_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
)

func behindLoadBalancer(c *config.Configuration) {
	c.Listeners[0].ProxyProtocol = &config.ProxyProtocol{From: []string{"127.0.0.1/32"}}
	c.Listeners[0].AllowedCIDRs = []string{"2001:db8::/64"}
}

// dialAsNode connects with the PROXY header of a node in one IPv6 subnet.
func (h *host) dialAsNode(node, port int) net.Conn {
	h.T.Helper()
	c := h.dial()
	_, err := fmt.Fprintf(c, "PROXY TCP6 2001:db8::1:%x 2001:db8::1 %d 443\r\n", node, port)
	check(h.T, err)
	return c
}

func TestEachIPv6AddressIsBoundToAServerOfItsOwn(t *testing.T) {
	t.Parallel()
	// Without a file, the daemon is one person's proxy, and prefers the kubeconfig's server.
	file := filepath.Join(t.TempDir(), "config.yaml")
	check(t, os.WriteFile(file, nil, 0o600))
	h := startWith(t, daemon.Options{ConfigFile: file}, config.Passthrough, 2, behindLoadBalancer, rarelyProbed)
	serverOf := func(node, port int) int {
		c := h.secure(h.dialAsNode(node, port))
		defer c.Close()
		return h.who(c)
	}
	var nodes [2]int
	for node := range 32 {
		bound := serverOf(node, 50000)
		nodes[bound]++
		if next := serverOf(node, 50001); next != bound {
			t.Errorf("node %d moved from server %d to %d", node, bound, next)
		}
	}
	if nodes[0] == 0 || nodes[1] == 0 {
		t.Errorf("the servers have %v nodes, want some at each", nodes)
	}
}

func TestAnIPv6SubnetHasOneConnectionLimit(t *testing.T) {
	t.Parallel()
	h := start(t, config.Passthrough, 1, behindLoadBalancer, func(c *config.Configuration) {
		c.Listeners[0].MaxConnectionsPerAddress = 1
	})
	first := h.secure(h.dialAsNode(1, 50000))
	defer first.Close()
	h.who(first)
	h.dialAsNode(2, 50000)
	h.counted("address_limit")
}
