package transport

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// AllowList holds the networks that peers may be in. It is safe for concurrent
// use.
type AllowList struct {
	prefixes atomic.Pointer[[]netip.Prefix]
}

// NewAllowList returns a list of the given networks; without any, it allows all.
func NewAllowList(prefixes []netip.Prefix) *AllowList {
	a := &AllowList{}
	a.Set(prefixes)
	return a
}

// Set replaces the networks.
func (a *AllowList) Set(prefixes []netip.Prefix) { a.prefixes.Store(&prefixes) }

// Allows reports whether a peer may have that address.
func (a *AllowList) Allows(ip netip.Addr) bool {
	prefixes := *a.prefixes.Load()
	return len(prefixes) == 0 || slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(ip.Unmap()) })
}

// Check returns an error if the list lacks the address that this node
// advertises.
func (a *AllowList) Check(advertise netip.AddrPort) error {
	if a.Allows(advertise.Addr()) {
		return nil
	}
	return message.FieldErrorf("allowedCIDRs", "this node's own address, %v, is not in any of them: peers with the same list would refuse it",
		advertise.Addr())
}

// ParseCIDR reads a network such as 10.1.0.0/24.
func ParseCIDR(text string) (netip.Prefix, error) {
	prefix, err := netip.ParsePrefix(strings.TrimSpace(text))
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("%q: want a network such as 10.1.0.0/24 or fd00::/8", text)
	}
	if prefix.Masked() != prefix {
		return netip.Prefix{}, fmt.Errorf("%q: has bits set beyond the prefix; did you mean %v?", text, prefix.Masked())
	}
	return prefix, nil
}
