package configdiff

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
)

// anonymousAccess is the access that a listener without authentication gives to one network, or to anyone
// who reaches the listener.
type anonymousAccess struct {
	who, what string
	network   netip.Prefix // invalid: anyone
	listener  *config.Listener
}

func anonymousAccessOf(c *config.Configuration) (all []anonymousAccess) {
	for i := range c.Listeners {
		l := &c.Listeners[i]
		o := anonymousAccess{who: "anyone who reaches " + l.Address, what: "connect to", listener: l}
		if l.Mode == config.Single {
			o.what = "use the kubeconfig's credential for"
		}
		o.what += " cluster " + l.Cluster + " through listener " + l.Name
		passesAnyone := l.Mode.Passes() && len(l.AllowedCIDRs) == 0
		if l.Mode == config.Single || passesAnyone {
			all = append(all, o)
		}
		for _, o.network = range l.Allowed() {
			o.who = o.network.String()
			all = append(all, o)
		}
	}
	return all
}

// covers reports whether o gives the same access as other, to at least the same clients.
func (o anonymousAccess) covers(other anonymousAccess) bool {
	widerNetwork := o.network.Overlaps(other.network) && o.network.Bits() < other.network.Bits()
	return o.what == other.what && (o.who == other.who || widerNetwork)
}

// byWhat groups entries by the access that they give. Only those of one group can cover each other.
func byWhat(all []anonymousAccess) map[string][]anonymousAccess {
	groups := make(map[string][]anonymousAccess)
	for _, o := range all {
		groups[o.what] = append(groups[o.what], o)
	}
	return groups
}

// describeUncovered returns a sentence for each entry of all that no entry of others covers.
func describeUncovered(all, others []anonymousAccess, may string) (sentences []string) {
	groups := byWhat(others)
	for _, o := range all {
		if slices.ContainsFunc(groups[o.what], func(other anonymousAccess) bool { return other.covers(o) }) {
			continue
		}
		who := []string{o.who}
		for _, other := range groups[o.what] {
			if o.covers(other) {
				who = append(who, "outside "+other.who)
			}
		}
		sentences = append(sentences, strings.Join(who, ", ")+": "+may+o.what)
	}
	return sentences
}

// listenerPermissions describes the access that was added and removed on listeners without authentication.
func listenerPermissions(old, next *config.Configuration) (more, less []string) {
	before := anonymousAccessOf(old)
	after := anonymousAccessOf(next)
	more = describeUncovered(after, before, mayNow)
	groups := byWhat(before)
	for _, o := range after {
		earlier := groups[o.what]
		i := slices.IndexFunc(earlier, o.covers)
		if i >= 0 && o.listener.Mode == config.Single && !reflect.DeepEqual(earlier[i].listener.Filter, o.listener.Filter) {
			more = append(more, o.who+": may "+o.what+", with another filter")
		}
	}
	return more, describeUncovered(before, after, mayNoLonger)
}
