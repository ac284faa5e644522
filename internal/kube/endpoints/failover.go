package endpoints

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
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

// Address is what probes have shown about one of a cluster's addresses.
type Address struct {
	ID         string      // host:port
	Discovered bool        // neither the kubeconfig nor the configuration names it
	Cause      cause.Cause // of its latest probe
	Avoided    bool        // it gets no requests whatever its cause, as while its breaker is open
	Responded  bool        // it has responded to some earlier probe
	Proxied    bool        // it is reached through an egress proxy
}

func (a Address) works() bool     { return a.Cause.Serves() && !a.Avoided }
func (a Address) wrongName() bool { return a.Cause == cause.CertificateName }

// Failover has the facts that decide whether a cluster gets failover. The daemon and doctor get it from [Gather].
type Failover struct {
	Discovery Discovery
	Listed    []string // the addresses that the cluster lists, or has listed and not replaced; or those that the hosts advertise
	Addresses []Address
	// Flags makes the remedies name flags of kuberelay proxy instead of configuration fields.
	Flags bool
	// PrimaryListed is true if the kubeconfig's server is one of the listed servers, and so no load balancer.
	PrimaryListed bool
}

// Verdict says whether a cluster has failover.
type Verdict struct {
	// Line says so in words, and otherwise why not and what to do. It is empty if no address works.
	Line string
	// Hint is Line for the time when the only address has failed, so it does not say that nothing is needed.
	Hint      string
	Available bool
	// Lost is true if a server has failed that the cluster should have. Failover may still be available.
	Lost bool
	// Warning and Remedy are the two parts of Line if only the egress proxy prevents failover. Otherwise they are empty.
	Warning, Remedy string
}

// FailoverLost reports whether the cluster is served, but a failure has left it at most one usable server. The status,
// doctor and the alert all use this.
func (v Verdict) FailoverLost() bool { return v.Lost && !v.Available && v.Line != "" }

// Verdict decides whether there is failover.
func (f Failover) Verdict() Verdict {
	usable, total := f.redundancy()
	v := Verdict{Lost: usable < total}
	working := f.count(Address.works)
	named := f.count(func(a Address) bool { return a.works() && !a.Discovered })
	servers := f.workingListed()
	noun := hosts.UpstreamNoun(f.Discovery == Hosts)
	switch {
	case working == 0:
	case servers > 1:
		v.Line = fmt.Sprintf("failover between %d %ss", servers, noun)
		v.Available = true
	case working > 1 && f.Discovery == Hosts && !f.onlyOneIsLeft():
		v.Line = fmt.Sprintf("failover between %d kuberelay hosts", working)
		if servers == 1 {
			v.Line = fmt.Sprintf("failover between %d addresses, unless they lead to the same kuberelay host", working)
		}
		v.Available = true
	case named > 1 && !f.onlyOneIsLeft():
		v.Line = fmt.Sprintf("failover between %d addresses", working)
		v.Available = true
	case f.onlyProxyPrevents():
		v.Warning = "no failover: the egress proxy does not connect to the other " + noun + "s, which NO_PROXY does not cover"
		v.Remedy = f.proxyRemedy()
		if v.Lost { // a proxy responds in the same way if the servers are dead
			v.Warning = fmt.Sprintf("no failover: 1 of %d %ss is usable. The others have failed, or the egress proxy does not connect to them", total, noun)
			v.Remedy = "restore them. If they are running, " + v.Remedy
		}
		v.Line = v.Warning + ". To fix that, " + v.Remedy
	case usable == 1 && total > 1:
		v.Line = fmt.Sprintf("no failover: 1 of %d %ss is usable. The next failure is an outage", total, noun)
	default:
		v.Line, v.Hint = f.explain().texts()
	}
	v.Hint = cmp.Or(v.Hint, v.Line)
	return v
}

// ArePrivate reports whether the discovered servers can be reached only through the kubeconfig's server, as is normal
// on a managed cluster: that server is not among them, and no listed address has ever responded.
func (f Failover) ArePrivate() bool {
	responding := f.count(func(a Address) bool { return (a.Discovered || f.lists(a)) && (a.Responded || !a.Cause.Unanswered()) })
	return f.Discovery != Hosts && !f.PrimaryListed && responding == 0
}

// IsAlias reports whether an address is a load balancer in front of listed servers that kuberelay also reaches
// directly, or a second address of one of them.
func (f Failover) IsAlias(a Address) bool {
	reached := func(other Address) bool {
		if f.Discovery == Hosts { // a firewall may let this machine reach only their shared name
			return other.works()
		}
		return f.expects(other)
	}
	return !f.lists(a) && f.count(func(other Address) bool { return f.lists(other) && reached(other) }) > 0
}

// workingListed counts the listed servers that work. An address that is not listed is a load balancer, or a second way
// to a listed server.
func (f Failover) workingListed() int {
	return f.count(func(a Address) bool { return a.works() && f.lists(a) })
}

// onlyOneIsLeft reports whether all working addresses lead to one listed server. That is not known while the other
// servers have never responded at their listed addresses, because a load balancer or a public address may reach them.
func (f Failover) onlyOneIsLeft() bool {
	lost := f.count(func(a Address) bool { return f.lists(a) && !a.works() && (a.Responded || !a.Discovered) })
	return f.workingListed() == 1 && lost > 0
}

// Cause returns the cause whose remedy applies if no address works, or a server is lost.
func (f Failover) Cause() cause.Cause {
	var all, causes []cause.Cause
	for _, a := range f.Addresses {
		all = append(all, a.Cause)
	}
	for _, a := range f.Addresses {
		if !a.works() && f.expects(a) {
			causes = append(causes, a.Cause.Among(all))
		}
	}
	if main := cause.Main(causes); f.count(Address.works) == 0 && !main.Serves() {
		return main
	}
	return cause.OfLoss(causes)
}

func (f Failover) lists(a Address) bool { return slices.Contains(f.Listed, a.ID) }

// expects reports whether an address should work, so that its failure is a loss.
func (f Failover) expects(a Address) bool {
	private := a.Discovered && f.ArePrivate()
	return !private && (!a.wrongName() || a.Responded)
}

// redundancy returns how many servers are usable, and how many should be. Of API servers, it counts the listed
// ones, or the named ones if those are more and may be further servers.
func (f Failover) redundancy() (usable, total int) {
	if f.Discovery == Hosts {
		return f.count(func(a Address) bool { return a.works() && !f.IsAlias(a) }), len(f.Addresses) - f.count(f.IsAlias)
	}
	onlyOne := f.onlyOneIsLeft()
	named := func(a Address) bool { return !a.Discovered && !onlyOne }
	for _, counts := range []func(Address) bool{f.lists, named} {
		if n := f.count(func(a Address) bool { return counts(a) && f.expects(a) }); n > total {
			usable = f.count(func(a Address) bool { return counts(a) && a.works() })
			total = n
		}
	}
	return usable, total
}

func (f Failover) count(matches func(Address) bool) (n int) {
	for _, a := range f.Addresses {
		if matches(a) {
			n++
		}
	}
	return n
}
