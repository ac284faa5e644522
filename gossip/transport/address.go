package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Addresses are where a node listens, and where its peers reach it.
type Addresses struct {
	Bind, Advertise netip.AddrPort
}

// Resolver looks up host names, as [net.Resolver] does.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// errNoAddress is returned while the host's network is not up yet.
var errNoAddress = errors.New("this host has no address that another host could reach: specify one")

// MayPass reports whether an error that keeps a node from listening may be temporary, as when a
// name cannot be resolved, an address is not assigned yet, or a port is in use. It is false for an
// invalid or ambiguous configuration.
func MayPass(err error) bool {
	_, isDNS := errors.AsType[*net.DNSError](err)
	if isDNS || errors.Is(err, errNoAddress) || errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	_, ok := errors.AsType[*net.OpError](err)
	return ok && neterr.Of(err) != neterr.Denied
}

// Resolve decides where to listen and what to advertise, from the fields bindAddress and
// advertiseAddress, each of which may be empty. host lists the addresses of this host, and defaults
// to [HostCandidates]. An ambiguous configuration is an error that lists the choices, because after
// a wrong guess the peers would hear of the node but could not reach it (alertmanager#1434,
// consul#1959).
func Resolve(
	ctx context.Context, bind, advertise string, resolver Resolver, host func() ([]Candidate, error),
) (Addresses, error) {
	if host == nil {
		host = HostCandidates
	}
	var a Addresses
	var err error
	if advertise != "" {
		if a.Advertise, err = resolveOne(ctx, advertise, resolver); err != nil {
			return a, message.FieldErrorf("advertiseAddress", "%w", err)
		}
	}
	if bind == "" {
		if !a.Advertise.IsValid() {
			ip, err := defaultAddress(host)
			if err != nil {
				return a, message.FieldErrorf("bindAddress", "%w", err)
			}
			a.Advertise = netip.AddrPortFrom(ip, DefaultPort)
		}
		a.Bind = a.Advertise
		return a, nil
	}
	name, port, err := SplitHostPort(bind)
	if err != nil {
		return a, message.FieldErrorf("bindAddress", "%w", err)
	}
	if !Unspecified(name) {
		if a.Bind, err = resolveOne(ctx, bind, resolver); err != nil {
			return a, message.FieldErrorf("bindAddress", "%w", err)
		}
		if !a.Advertise.IsValid() {
			a.Advertise = a.Bind
		}
		return a, nil
	}
	everything := netip.IPv4Unspecified()
	if strings.Contains(name, ":") {
		everything = netip.IPv6Unspecified()
	}
	a.Bind = netip.AddrPortFrom(everything, port)
	if !a.Advertise.IsValid() {
		ip, err := defaultAddress(host)
		if err != nil {
			return a, message.FieldErrorf("advertiseAddress", "bindAddress %s means all addresses, and %w", bind, err)
		}
		a.Advertise = netip.AddrPortFrom(ip, port)
	}
	return a, nil
}

// resolveOne returns the one address that text stands for.
func resolveOne(ctx context.Context, text string, resolver Resolver) (netip.AddrPort, error) {
	host, port, err := SplitHostPort(text)
	if err != nil {
		return netip.AddrPort{}, err
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return netip.AddrPortFrom(ip.Unmap(), port), nil
	}
	found, err := resolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("%s: %w", host, err)
	}
	for i := range found {
		found[i] = found[i].Unmap()
	}
	slices.SortFunc(found, netip.Addr.Compare)
	found = slices.Compact(found)
	if len(found) == 1 {
		return netip.AddrPortFrom(found[0], port), nil
	}
	var ips []string
	for _, ip := range found {
		ips = append(ips, ip.String())
	}
	return netip.AddrPort{}, fmt.Errorf("%s has %d addresses: specify one of %s", host, len(found), strings.Join(ips, ", "))
}

// Include reports whether address leads to the node itself. That is true of the advertised address
// and, if the node listens on all addresses, of every address of the host.
func (a Addresses) Include(address netip.AddrPort) bool {
	if address == a.Advertise {
		return true
	}
	if address.Port() != a.Bind.Port() || !a.Bind.Addr().IsUnspecified() {
		return false
	}
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	return slices.ContainsFunc(addresses, func(own net.Addr) bool {
		network, ok := own.(*net.IPNet)
		return ok && network.IP.Equal(address.Addr().AsSlice())
	})
}
