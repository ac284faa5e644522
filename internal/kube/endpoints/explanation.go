package endpoints

// explanation says why a cluster has only one address.
type explanation struct {
	reason, remedy string
	// unlessBalanced is true if the remedy is needless behind a load balancer. It then begins in lower case.
	unlessBalanced bool
}

// texts returns [Verdict.Line] and [Verdict.Hint].
func (e explanation) texts() (line, hint string) {
	why := "no failover: one address only, because " + e.reason + ". "
	if !e.unlessBalanced {
		return why + e.remedy, why + e.remedy
	}
	return why + "Behind a load balancer, as on a managed cluster, nothing is needed; otherwise " + e.remedy,
		why + "Unless that is a load balancer's address, " + e.remedy
}

func (f Failover) explain() explanation {
	nameServers := "add the other servers to clusters[].servers"
	setName := "set tls-server-name: " + serviceName + " in the kubeconfig"
	if f.Flags { // also for autostart, which takes neither flag
		nameServers = "give kuberelay proxy or run the other servers with --servers"
		setName += ", or give kuberelay proxy or run --tls-server-name=" + serviceName
	}
	unlessBalanced := func(reason, remedy string) explanation { return explanation{reason, remedy, true} }
	failing := f.count(func(a Address) bool { return !a.works() })
	switch {
	case f.Discovery == Hosts:
		return explanation{reason: "no other kuberelay host is available", remedy: "That host still fails over between the API servers that it knows"}
	case f.count(Address.wrongName) > 0:
		return unlessBalanced("the certificates of the other API servers are for other names", setName)
	case f.count(func(a Address) bool { return !a.works() && !a.Discovered }) > 0:
		return explanation{reason: "the other addresses are failing", remedy: "The checks of kuberelay doctor show why"}
	case f.Discovery == Listed && len(f.Listed) == 1:
		return unlessBalanced("the cluster lists one API server",
			"failover takes a second API server. If the cluster has more than it lists, "+nameServers)
	case failing > 0:
		return unlessBalanced("the other API servers are unreachable or failing", "run kuberelay doctor to see why, or "+nameServers)
	case f.Discovery == Disabled:
		return unlessBalanced("discovery is off", nameServers)
	case f.Discovery == Insecure:
		return unlessBalanced("discovery needs a kubeconfig that verifies the server's certificate", nameServers)
	case f.Discovery == Forbidden:
		return unlessBalanced("the credential may not discover the API servers",
			nameServers+", or grant it list on endpointslices.discovery.k8s.io in the namespace default")
	case f.Discovery == BehindProxy: // a node looks the same if the cluster lists only its load balancer
		return explanation{
			reason: "the kubeconfig's server has another certificate than the addresses that the cluster lists",
			remedy: "If it is a proxy, failover is up to that proxy. If it is a node of the cluster, " + setName,
		}
	}
	return unlessBalanced("no other API server was discovered", nameServers)
}
