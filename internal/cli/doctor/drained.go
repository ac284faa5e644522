package doctor

import (
	"github.com/kuberelay/kuberelay/admin"
)

// drainedHosts warns of each drained host, because it is easy to forget to undrain a host after maintenance.
func drainedHosts(s admin.Status) (all []Finding) {
	const check, text = "drained", "an operator has drained it, so proxies and load balancers avoid it"
	if !s.DrainedSince.IsZero() {
		all = append(all, Finding{"this host", check, Warning, text, "after its maintenance, run kuberelay hosts undrain"})
	}
	for _, p := range s.Peers {
		if p.Drained && !p.Self && p.State == admin.PeerAlive {
			all = append(all, Finding{"peer " + p.Name, check, Warning, text, "after its maintenance, undrain it there"})
		}
	}
	return all
}
