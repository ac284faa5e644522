package transport

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// Candidate is an address of this host at which peers might reach it.
type Candidate struct {
	IP        netip.Addr
	Interface string
	Private   bool
	Container bool // on a bridge or virtual interface of a container runtime
}

// String returns the address and its interface.
func (c Candidate) String() string { return fmt.Sprintf("%v (%s)", c.IP, c.Interface) }

// defaultAddress returns the host's private address if it has exactly one, not counting bridges. In a pod,
// whose address may be public or dual-stack, it falls back to the first address of eth0, which other pods
// can reach.
func defaultAddress(host func() ([]Candidate, error)) (netip.Addr, error) {
	all, err := host()
	if err != nil {
		return netip.Addr{}, err
	}
	var fit []Candidate
	for _, c := range all {
		if c.Private && !c.Container {
			fit = append(fit, c)
		}
	}
	if len(fit) == 1 {
		return fit[0].IP, nil
	}
	if i := slices.IndexFunc(all, func(c Candidate) bool { return c.Interface == "eth0" }); i >= 0 && fileperm.InPod() {
		return all[i].IP, nil
	}
	if len(all) == 0 {
		return netip.Addr{}, errNoAddress
	}
	names := make([]string, len(all))
	for i, c := range all {
		names[i] = c.String()
	}
	return netip.Addr{}, fmt.Errorf("it is not clear which address peers should use: specify one of %s",
		strings.Join(names, ", "))
}

// containerInterfaces are the prefixes of interfaces that container runtimes and
// hypervisors create. Other hosts cannot reach their addresses.
var containerInterfaces = []string{
	"docker", "br-", "virbr", "cni", "flannel", "cali", "veth", "podman", "lxc", "lxd", "cilium", "kube-", "weave",
}

// HostCandidates lists the addresses of the interfaces that are up, without
// loopback and link-local ones.
func HostCandidates() ([]Candidate, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	var all []Candidate
	for _, i := range interfaces {
		if i.Flags&net.FlagUp == 0 || i.Flags&net.FlagLoopback != 0 {
			continue
		}
		list, err := i.Addrs()
		if err != nil {
			return nil, fmt.Errorf("interface %s: %w", i.Name, err)
		}
		container := slices.ContainsFunc(containerInterfaces, func(p string) bool { return strings.HasPrefix(i.Name, p) })
		for _, address := range list {
			network, ok := address.(*net.IPNet)
			if !ok {
				continue
			}
			ip, _ := netip.AddrFromSlice(network.IP)
			if ip = ip.Unmap(); ip.IsGlobalUnicast() {
				all = append(all, Candidate{ip, i.Name, ip.IsPrivate(), container})
			}
		}
	}
	return all, nil
}
