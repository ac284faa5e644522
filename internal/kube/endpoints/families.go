package endpoints

import (
	"net"
	"net/netip"
	"slices"
)

// maxAddresses is how many addresses of one name and family are used.
const maxAddresses = 32

// Families splits IP addresses into IPv4 and IPv6, and returns them as IP:port, sorted and without duplicates.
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
