package hosts

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"strings"
)

// SharedName is the name by which users reach all hosts. The zero value is none.
type SharedName struct {
	// Host is a DNS name in lower case, or an IP address.
	Host string
	// Port is the only port of a load balancer or ingress; "": each listener has its own.
	Port string
}

// ParseSharedName parses HOST or HOST:PORT. With an error, it returns the zero value.
func ParseSharedName(text string) (SharedName, error) {
	if ip, err := netip.ParseAddr(text); err == nil && ip.Is6() {
		text = "[" + text + "]"
	}
	u, err := ParseURL("https://" + text)
	if err != nil || strings.ContainsAny(text, "/#") || strings.Trim(u.Hostname(), ".") == "" {
		return SharedName{}, errors.New("want a DNS name or an IP address, such as k8s.example.org; for an ingress, with its port: k8s.example.org:443")
	}
	return SharedName{strings.TrimSuffix(u.Hostname(), "."), u.Port()}, nil
}

// SharedHost returns the host of a valid shared name, or else "".
func SharedHost(text string) string {
	name, _ := ParseSharedName(text)
	return name.Host
}

// SharedURL returns the URL at which users reach a listener that has a shared name and a port of
// its own. It returns nil if there is no such name, or the port is unknown.
func SharedURL(text, port string) *url.URL {
	name, _ := ParseSharedName(text)
	u, _ := ParseURL("https://" + net.JoinHostPort(name.Host, cmp.Or(name.Port, port)))
	return u
}
