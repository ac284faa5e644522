package endpoints

import (
	"fmt"
	"slices"
)

// Discovery is the result of looking for a cluster's API servers.
type Discovery uint8

// The results of discovery.
const (
	Pending     Discovery = iota // no lookup has had a response yet
	Listed                       // the cluster has listed its API servers
	Disabled                     // the user has switched discovery off
	Insecure                     // the kubeconfig does not verify certificates
	Forbidden                    // the lookup got 403
	Failed                       // the lookup got another response that lists no server
	BehindProxy                  // the listed servers do not have the certificate that the kubeconfig expects
	Hosts                        // the kubeconfig's server is a kuberelay host
)

// Address is what a probe has shown about one of a cluster's addresses.
type Address struct {
	ID         string // host:port
	Discovered bool   // neither the kubeconfig nor the configuration names it
	Works      bool
	Expected   bool // it has worked before, so its failure counts as lost redundancy
	WrongName  bool // its certificate is for another name
}

// Failover has the facts that decide whether a cluster gets failover.
type Failover struct {
	Discovery Discovery
	Listed    []string // the addresses that the cluster lists, or has listed and not replaced
	Addresses []Address
	// Flags makes the remedies name flags of kuberelay proxy instead of configuration fields.
	Flags bool
}

// LostRedundancy begins the line for a cluster that had several API servers, and has one left.
const LostRedundancy = "no failover: 1 of "

// Describe says in one line whether there is failover, and otherwise why not and what to do. Every
// command and the status page use this line. It is empty if no address works.
func (f Failover) Describe() (line string, available bool) {
	working := f.count(func(a Address) bool { return a.Works })
	named := f.count(func(a Address) bool { return a.Works && !a.Discovered })
	// An address that is not listed is a load balancer, or a second way to a listed server.
	servers := f.count(func(a Address) bool { return a.Works && slices.Contains(f.Listed, a.ID) })
	switch {
	case working == 0:
		return "", false
	case working > 1 && f.Discovery == Hosts:
		return fmt.Sprintf("failover between %d kuberelay hosts", working), true
	case servers > 1:
		return fmt.Sprintf("failover between %d API servers", servers), true
	case named > 1:
		return fmt.Sprintf("failover between %d addresses", working), true
	}
	if usable, total := f.Redundancy(); usable == 1 && total > 1 {
		return fmt.Sprintf(LostRedundancy+"%d API servers is usable. The next failure is an outage", total), false
	}
	reason, remedy := f.explain()
	return "no failover: one address only, because " + reason + ". " + remedy, false
}

// Redundancy returns how many API servers are usable, and how many should be. It counts the listed
// servers, or the named ones if those are more.
func (f Failover) Redundancy() (usable, total int) {
	if f.Discovery == Hosts {
		return 0, 0
	}
	listed := func(a Address) bool { return slices.Contains(f.Listed, a.ID) }
	named := func(a Address) bool { return !a.Discovered }
	for _, counts := range []func(Address) bool{listed, named} {
		if n := f.count(func(a Address) bool { return counts(a) && (a.Works || a.Expected) }); n > total {
			usable = f.count(func(a Address) bool { return counts(a) && a.Works })
			total = n
		}
	}
	return usable, total
}

func (f Failover) explain() (reason, remedy string) {
	const otherwise = "Behind a load balancer, as on a managed cluster, nothing is needed; otherwise "
	nameServers := "add the other servers to clusters[].servers"
	setName := "set tls-server-name: " + serviceName + " in the kubeconfig"
	if f.Flags { // also for autostart, which takes neither flag
		nameServers = "give kuberelay proxy or run the other servers with --servers"
		setName += ", or give kuberelay proxy or run --tls-server-name=" + serviceName
	}
	failing := f.count(func(a Address) bool { return !a.Works })
	switch {
	case f.Discovery == Hosts:
		return "no other kuberelay host is available", "That host still fails over between the API servers that it knows"
	case f.count(func(a Address) bool { return a.WrongName }) > 0:
		return "the certificates of the other API servers are for other names", otherwise + setName
	case f.count(func(a Address) bool { return !a.Works && !a.Discovered }) > 0:
		return "the other addresses are failing", "The checks of kuberelay doctor show why"
	case f.Discovery == Listed && len(f.Listed) == 1:
		return "the cluster lists one API server", otherwise + "failover takes a second API server"
	case failing > 0:
		return "the other API servers are unreachable or failing", otherwise + "run kuberelay doctor to see why, or " + nameServers
	case f.Discovery == Disabled:
		return "discovery is off", otherwise + nameServers
	case f.Discovery == Insecure:
		return "discovery needs a kubeconfig that verifies the server's certificate", otherwise + nameServers
	case f.Discovery == Forbidden:
		return "the credential may not discover the API servers",
			otherwise + nameServers + ", or grant it list on endpointslices.discovery.k8s.io in the namespace default"
	case f.Discovery == BehindProxy:
		return "the kubeconfig's server is a proxy with a certificate of its own", "Nothing is needed here: failover is up to that proxy"
	}
	return "no other API server was discovered", otherwise + nameServers
}

func (f Failover) count(matches func(Address) bool) (n int) {
	for _, a := range f.Addresses {
		if matches(a) {
			n++
		}
	}
	return n
}
