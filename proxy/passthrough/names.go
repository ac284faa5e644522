package passthrough

import (
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
)

// maxNames bounds the names that are remembered.
const maxNames = 4096

// knownNames holds the names that a cluster's servers have, or had at an earlier CONNECT. Old names are
// kept because discovery drops a dead server just when the clients that name it need to fail over.
type knownNames struct {
	mu      sync.Mutex
	cluster string
	names   map[string]bool
}

// has reports whether a canonical target names one of the cluster's servers.
func (k *knownNames) has(cluster string, members []Member, target string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.names == nil || k.cluster != cluster || len(k.names) > maxNames {
		k.cluster = cluster
		k.names = make(map[string]bool)
	}
	for _, m := range members {
		k.names[canonical(m.Verified)] = true
		for _, name := range m.Names {
			k.names[canonical(name)] = true
		}
	}
	return target != "" && k.names[target]
}

// canonical normalizes a host:port. It returns "" for an invalid one.
func canonical(address string) string {
	host, port, err := net.SplitHostPort(address)
	number, invalid := strconv.ParseUint(port, 10, 16)
	if err != nil || invalid != nil || host == "" {
		return ""
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	}
	return net.JoinHostPort(strings.ToLower(strings.TrimSuffix(host, ".")), strconv.FormatUint(number, 10))
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(canonical(address)) // "" after an error
	return host
}
