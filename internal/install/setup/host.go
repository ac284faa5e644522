package setup

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// Tests replace the name service and the machine's addresses.
var (
	lookUp         = net.DefaultResolver.LookupNetIP
	interfaceAddrs = net.InterfaceAddrs
)

const (
	lookupTimeout = 10 * time.Second
	maxName       = 128 // as for a gossip node
)

// ownNameAddress is the address that Debian and Ubuntu give a machine's own name in /etc/hosts.
var ownNameAddress = netip.MustParseAddr("127.0.1.1")

// resolveHost builds a Host from a DNS name or IP address. If address is empty, it resolves the name. If
// local is set, the address must belong to this machine.
func resolveHost(ctx context.Context, name, address string, local bool) (*config.Host, error) {
	name = canonicalName(name)
	ip, err := parseAddress(name)
	switch {
	case err == nil:
		name = ip.String()
	case len(content.IsDNS1123Subdomain(name)) > 0 || len(name) > maxName || strings.Trim(name, "0123456789.") == "":
		return nil, fmt.Errorf("%.140q is not a host: want a DNS name or an IP address, without a port, such as bastion-1.example.org", name)
	}
	switch {
	case address != "":
		ip, err = parseAddress(address)
	case !ip.IsValid():
		ip, err = resolve(ctx, name, local)
	}
	if err != nil {
		return nil, err
	}
	h := &config.Host{Name: name, Address: ip.String()}
	if local && !isLocal(ctx, h.Address) {
		return nil, fmt.Errorf("%s has the address %s, which is not this machine's: name this machine, or give the address at which the other hosts reach it with --address",
			name, ip)
	}
	return h, nil
}

func canonicalName(name string) string { return strings.TrimSuffix(strings.ToLower(name), ".") }

func parseAddress(text string) (netip.Addr, error) {
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.Zone() != "" || ip.IsUnspecified() || ip.IsMulticast() {
		return netip.Addr{}, fmt.Errorf("--address %.64q: want the IP address of one host", text)
	}
	return ip.Unmap(), nil
}

// resolve resolves a name, and fails if the result is ambiguous. It prefers global unicast addresses, then IPv4.
func resolve(ctx context.Context, name string, local bool) (netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := lookUp(ctx, "ip", name)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("the name %s does not resolve (%w): correct it, add it to DNS, or give its IP address with --address",
			name, err)
	}
	for i := range found {
		found[i] = found[i].Unmap()
	}
	if local && slices.Contains(found, ownNameAddress) {
		found = machineAddresses()
	}
	for _, preferred := range []func(netip.Addr) bool{netip.Addr.IsGlobalUnicast, netip.Addr.Is4} {
		if slices.ContainsFunc(found, preferred) {
			found = slices.DeleteFunc(found, func(ip netip.Addr) bool { return !preferred(ip) })
		}
	}
	slices.SortFunc(found, netip.Addr.Compare)
	if found = slices.Compact(found); len(found) != 1 {
		return netip.Addr{}, fmt.Errorf("%s has the addresses %v: give the one at which the other hosts reach it with --address",
			name, found)
	}
	return found[0], nil
}

// machineAddresses returns those of this machine's addresses that other machines might reach.
func machineAddresses() (all []netip.Addr) {
	addresses, _ := interfaceAddrs() // without any, the caller asks for --address
	for _, address := range addresses {
		if prefix, err := netip.ParsePrefix(address.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			all = append(all, prefix.Addr().Unmap())
		}
	}
	return all
}

// isLocal reports whether this machine can listen at an IP address.
func isLocal(ctx context.Context, address string) bool {
	_, err := listen.Probe(ctx, net.JoinHostPort(address, "0"))
	return err == nil
}

// loopbackWarnings returns a warning if h has a loopback address. h may be nil.
func loopbackWarnings(h *config.Host) []string {
	if h == nil || !isLoopback(h.Address) {
		return nil
	}
	return []string{h.Address + " is a loopback address, so the clients and the other hosts must be on this machine. " +
		"Before you give this host another address, replace any {address} in admin.address and in the local listeners with 127.0.0.1"}
}

func isLoopback(address string) bool {
	return address == "localhost" || net.ParseIP(address).IsLoopback()
}
