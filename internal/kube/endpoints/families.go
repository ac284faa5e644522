package endpoints

import (
	"net"
	"net/netip"
	"slices"
)

// maxAddresses is how many addresses of one name and family are used.
const maxAddresses = 32

// Families returns the addresses of a name as IP:port, sorted and each once: those of IPv4,
// and those of IPv6.
func Families(ips []netip.Addr, port string) (v4, v6 []string) {
	for _, ip := range ips {
		family := &v6
		if ip = ip.Unmap(); ip.Is4() {
			family = &v4
		}
		if address := net.JoinHostPort(ip.String(), port); len(*family) < maxAddresses && !slices.Contains(*family, address) {
			*family = append(*family, address)
		}
	}
	slices.Sort(v4)
	slices.Sort(v6)
	return v4, v6
}
