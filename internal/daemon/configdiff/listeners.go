package configdiff

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
)

// opening is what a listener that identifies nobody lets a network do, or anyone who reaches it.
type opening struct {
	who, what string
	network   netip.Prefix // invalid: anyone
	listener  *config.Listener
}

func openings(c *config.Configuration) (all []opening) {
	for i := range c.Listeners {
		l := &c.Listeners[i]
		o := opening{who: "anyone who reaches " + l.Address, what: "connect to", listener: l}
		if l.Mode == config.Single {
			o.what = "act as the kubeconfig's user of"
		}
		o.what += " cluster " + l.Cluster + " through listener " + l.Name
		if l.Mode == config.Single || l.Mode.Passes() && len(l.AllowedCIDRs) == 0 {
			all = append(all, o)
		}
		for _, o.network = range l.Allowed() {
			o.who = o.network.String()
			all = append(all, o)
		}
	}
	return all
}

// covers reports whether everybody who has another opening has this one.
func (o opening) covers(other opening) bool {
	return o.what == other.what && (o.who == other.who || o.network.Overlaps(other.network) && o.network.Bits() < other.network.Bits())
}

// beyond returns a sentence for each opening that the others do not cover.
func beyond(all, others []opening, may string) (sentences []string) {
	for _, o := range all {
		if slices.ContainsFunc(others, func(other opening) bool { return other.covers(o) }) {
			continue
		}
		who := []string{o.who}
		for _, other := range others {
			if o.covers(other) {
				who = append(who, "outside "+other.who)
			}
		}
		sentences = append(sentences, strings.Join(who, ", ")+": "+may+o.what)
	}
	return sentences
}

// listenerRights says what the listeners that identify nobody allow now, and no longer.
func listenerRights(old, now *config.Configuration) (more, less []string) {
	before, after := openings(old), openings(now)
	more = beyond(after, before, mayNow)
	for _, o := range after {
		i := slices.IndexFunc(before, o.covers)
		if i >= 0 && o.listener.Mode == config.Single && !reflect.DeepEqual(before[i].listener.Filter, o.listener.Filter) {
			more = append(more, o.who+": may "+o.what+", with another filter")
		}
	}
	return more, beyond(before, after, mayNoLonger)
}
