package transport

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

// DefaultPort is the port of gossip, by UDP and TCP, unless another is
// configured. It is memberlist's.
const DefaultPort = 7946

// SplitHostPort splits host:port or host, IPv6 with or without brackets.
func SplitHostPort(address string) (host string, port uint16, err error) {
	if ip, err := netip.ParseAddr(strings.Trim(address, "[]")); err == nil {
		return ip.String(), DefaultPort, nil
	}
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		host = address
		text = strconv.Itoa(DefaultPort)
	}
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("%q: want host:port, with a port from 0 to 65535", address)
	}
	if _, err := netip.ParseAddr(host); err != nil && host != "" && !isHostName(host) {
		return "", 0, fmt.Errorf("%q: want host:port, with an IP address or a host name", address)
	}
	return host, uint16(number), nil
}

func isHostName(host string) bool {
	return len(host) <= 253 && !strings.ContainsFunc(host, func(c rune) bool { return !wire.NameCharacter(c) })
}

// Unspecified reports whether host stands for every address: "", 0.0.0.0 or ::.
func Unspecified(host string) bool {
	if host == "" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsUnspecified()
}
