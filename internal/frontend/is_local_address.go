package frontend

import (
	"net"
	"net/netip"
	"sync"
	"time"
)

// hostAddresses are the addresses of this host's interfaces, at most a few seconds old.
type hostAddresses struct {
	mu    sync.Mutex
	at    time.Time                  // guarded by mu
	known map[netip.Addr]bool        // guarded by mu
	list  func() ([]net.Addr, error) // nil: net.InterfaceAddrs
}

// hostAddressesTTL is how long a list of addresses is cached.
const hostAddressesTTL = 3 * time.Second

// has reports whether an address belongs to this host. If the addresses cannot be listed, it returns true.
// That fails closed: on a local connection whose user is unknown, a token that is bound to a user is
// refused.
func (h *hostAddresses) has(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if now := time.Now(); h.known == nil || now.Sub(h.at) > hostAddressesTTL {
		h.at = now
		h.known = h.look()
	}
	return h.known == nil || h.known[tcp.AddrPort().Addr().Unmap().WithZone("")]
}

func (h *hostAddresses) look() map[netip.Addr]bool {
	list := h.list
	if list == nil {
		list = net.InterfaceAddrs
	}
	addrs, err := list()
	if err != nil {
		return nil
	}
	known := make(map[netip.Addr]bool, len(addrs))
	for _, a := range addrs {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			known[prefix.Addr().Unmap().WithZone("")] = true
		}
	}
	return known
}
