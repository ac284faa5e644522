package accesscontrol

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// checkHost refuses a request for a foreign host name. A web page can make a browser send such a
// request by DNS rebinding.
func (in *incoming) checkHost() bool {
	if in.hostAllowed() {
		return true
	}
	in.deny(admin.DeniedHost, localreply.Host(in.r))
	return false
}

// hostAllowed compares the request's host, from an absolute target or the Host header, with the
// listener's host names. The connection's own address is always accepted, because an IP address
// cannot be rebound.
func (in *incoming) hostAllowed() bool {
	hosts := in.listener.Shared.Hosts
	if in.peer.Unix && (hosts == nil || in.r.URL.Path == CredentialPath) {
		return true // no DNS name resolves to a Unix socket, so rebinding is impossible
	}
	host := hostname(in.r.Host)
	if host == "" {
		return false
	}
	if slices.Contains(hosts, host) {
		return true
	}
	address, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}
	local, ok := in.r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok {
		return false
	}
	return local.AddrPort().Addr().Unmap() == address.Unmap()
}

// hostname returns the host of a Host header in lower case, without port, brackets and final dot.
// It returns "" if the header has no valid host.
func hostname(hostport string) string {
	host := hostport
	if !strings.HasSuffix(hostport, "]") {
		var port string
		host, port, _ = strings.CutLast(hostport, ":")
		if strings.Trim(port, "0123456789") != "" {
			return ""
		}
	}
	if inner, ok := strings.CutPrefix(host, "["); ok {
		if host, ok = strings.CutSuffix(inner, "]"); !ok {
			return ""
		}
	} else if strings.Contains(host, ":") {
		return ""
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// DefaultHosts returns the host names of a shared listener that has none
// configured: the host of its address and the loopback names. For a Unix socket,
// which accepts every host, it is nil.
func DefaultHosts(address string) []string {
	if strings.HasPrefix(address, "unix:") {
		return nil
	}
	hosts := []string{"localhost", "127.0.0.1", "::1"}
	if strings.HasPrefix(address, "systemd:") {
		return hosts
	}
	if host, _, err := net.SplitHostPort(address); err == nil && host != "" && !slices.Contains(hosts, strings.ToLower(host)) {
		hosts = append(hosts, strings.ToLower(host))
	}
	return hosts
}

// CleanHosts returns configured host names in the form of [SharedOptions]: in
// lower case, without brackets or a final dot.
func CleanHosts(names []string) []string {
	hosts := make([]string, 0, len(names))
	for _, name := range names {
		hosts = append(hosts, strings.ToLower(strings.TrimSuffix(strings.Trim(name, "[]"), ".")))
	}
	return hosts
}
