package decision

import (
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/kuberelay/kuberelay/gossip"
)

// Grant is what someone has requested or, once it is approved, has for a time.
type Grant struct {
	// ID is that of the request. Another request has another one.
	ID string
	GrantName
	Reason string
	// Since is when it was requested or, once it is in effect, since when it is.
	Since time.Time
	// Until is when it ends or, while it waits, when the request lapses.
	Until time.Time
	// Wanted is for how long, while it waits for approvals; zero: it is in effect.
	Wanted time.Duration
	// ApprovedBy are the names of the operators who have approved it.
	ApprovedBy []string
	// By is the host on which that was decided; "" if it was this one, without gossip.
	By string
}

// GrantName says who may have which grant. It is compared with ==.
type GrantName struct {
	Client  string // or CLIENT/PERSON
	Cluster string
	Policy  string // that of the grant
}

// OnRequest is a grant of the configuration that has to be requested.
type OnRequest struct {
	Cluster, Policy string
	MaxFor          time.Duration
	Approvals       int
}

// Moment is a time by two clocks: one that can be set, and one that cannot.
type Moment struct {
	Wall time.Time
	Up   time.Duration // since some moment of this process
}

// maxSkew is how far this host's clock may be behind that of the host that decided.
const maxSkew = 5 * time.Minute

// Ledger remembers until when grants are in effect on this host, whatever happens to its
// clock. The zero value is ready; it is not safe for concurrent use.
type Ledger struct {
	ends map[string]time.Duration // by ID: as Moment.Up
	over []Grant                  // as of the last look
}

// Grants returns the grants that are in effect or wait, oldest first. configured returns the
// grants on request of a client; what it does not have, or not for as long or with as few
// approvals, is not among them.
func (l *Ledger) Grants(s State, configured func(client string) []OnRequest, now Moment) (all []Grant) {
	ends := make(map[string]time.Duration)
	l.over = nil
	latest := s.latest()
	for _, i := range s.decided(gossip.Grant, latest) {
		g, terms, ok := grantOf(i, configured)
		if !ok || slices.Contains(s.Over, g.ID) {
			continue
		}
		future := now.Wall.Before(g.Since.Add(-maxSkew))
		if g.Wanted == 0 {
			end, known := l.ends[g.ID]
			if !known {
				end = now.Up + min(g.Until.Sub(now.Wall), g.Until.Sub(g.Since))
			}
			if i.Expired(now.Wall) || future {
				end = 0 // also if the clock is set later
			}
			ends[g.ID] = end
			if now.Up >= end {
				l.over = append(l.over, g)
				continue
			}
		}
		if i.Expired(now.Wall) || future || s.refuses(g.Client, now.Wall) || !terms.allow(&g) {
			continue
		}
		all = append(all, g)
	}
	l.ends = ends
	slices.SortStableFunc(all, func(a, b Grant) int { return a.Since.Compare(b.Since) })
	return all
}

// Over returns the grants whose time is over, as of the last look: [Store.Drop] is for them.
func (l *Ledger) Over() []Grant { return l.over }

// allow reports whether the configuration agrees with what was decided, maybe on a host with
// another one.
func (o *OnRequest) allow(g *Grant) bool {
	if g.Wanted > 0 {
		return g.Wanted <= o.MaxFor && !o.Outdate(g)
	}
	return g.Until.Sub(g.Since) <= o.MaxFor && len(g.ApprovedBy) >= o.Approvals
}

// Outdate reports whether a request that waits has all approvals that it needs, as it was made
// when it needed more. Nobody has approved it under these terms: it has to be made again.
func (o *OnRequest) Outdate(g *Grant) bool { return g.Wanted > 0 && len(g.ApprovedBy) >= o.Approvals }

// grantOf returns the grant that a decision is about, if the configuration has it.
func grantOf(i gossip.Intent, configured func(client string) []OnRequest) (g Grant, terms OnRequest, ok bool) {
	if strings.ContainsFunc(i.Name, func(c rune) bool { return !unicode.IsPrint(c) }) {
		return g, terms, false // no client has such a name, and IDs are made of names with NULs between them
	}
	client, _, _ := strings.Cut(i.Name, "/")
	for _, terms := range configured(client) {
		if gossip.GrantID(i.Name, terms.Cluster, terms.Policy) != i.Target {
			continue
		}
		g := Grant{
			ID: i.Request, GrantName: GrantName{i.Name, terms.Cluster, terms.Policy},
			Reason: i.Reason, Since: i.At, Until: i.Until, Wanted: i.Wanted, By: i.By,
		}
		if i.ApprovedBy != "" {
			g.ApprovedBy = strings.Split(i.ApprovedBy, ",")
		}
		return g, terms, i.Request != "" && !i.Until.IsZero()
	}
	return Grant{}, OnRequest{}, false
}

// refuses reports whether a client, or the client that a person is of, is revoked.
func (s State) refuses(name string, now time.Time) bool {
	client, _, _ := strings.Cut(name, "/")
	return slices.ContainsFunc(s.Revoked, func(r Revocation) bool {
		return (r.Client == name || r.Client == client) && !r.expired(now)
	})
}

// Grant records the next step of a request for a grant. That it may be lost in a restart
// harms nobody, so it takes effect even if it cannot be saved.
func (s *Store) Grant(g Grant) error { return s.change(true, g.queue) }

// Request records a request for a grant. It is saved soon: clients make requests, and no
// decision of an operator waits for the disk because of them.
func (s *Store) Request(g Grant) { s.changeSoon(g.queue) }

// GiveBack is [Store.EndGrant] for the client itself, and saved as [Store.Request] does.
func (s *Store) GiveBack(name GrantName) {
	s.changeSoon(func(next *State) { next.endGrant(name.Client, name.target()) })
}

func (g Grant) queue(next *State) {
	next.queue(gossip.Intent{
		Kind: gossip.Grant, Target: g.target(), Name: g.Client, On: true, Until: g.Until.Truncate(time.Millisecond).UTC(),
		Reason: g.Reason, At: time.Now().Truncate(time.Millisecond).UTC(),
		Request: g.ID, Wanted: g.Wanted, ApprovedBy: strings.Join(g.ApprovedBy, ","),
	})
}

// EndGrant refuses a request, or ends what was granted.
func (s *Store) EndGrant(name GrantName) error {
	return s.change(true, func(next *State) { next.endGrant(name.Client, name.target()) })
}

// Drop ends grants for good whose time is over, so that a restart with a clock that is behind
// does not bring them back. On other hosts it ends only those that the host with this name has
// granted: its clock may be ahead. It reports whether they have to learn of any.
func (s *Store) Drop(over []Grant, host string) (send bool) {
	s.changeSoon(func(next *State) {
		for _, g := range over {
			if g.By != "" && g.By != host {
				next.Over = append(next.Over, g.ID)
				continue
			}
			next.endGrant(g.Client, g.target())
			send = true
		}
	})
	return send
}

func (n GrantName) target() string { return gossip.GrantID(n.Client, n.Cluster, n.Policy) }

func (s *State) endGrant(client, target string) {
	s.queue(gossip.Intent{Kind: gossip.Grant, Target: target, Name: client})
}

// endGrants ends all grants and requests of a client or person that is being revoked.
func (s *State) endGrants(of string) {
	for _, i := range s.decided(gossip.Grant, s.latest()) {
		// People's names may have slashes, too: only a client has people.
		person := !strings.Contains(of, "/") && strings.HasPrefix(i.Name, of+"/")
		if i.Name == of || person {
			s.endGrant(i.Name, i.Target)
		}
	}
}

// endRevoked ends the grants and requests of all who are revoked, whatever host has made them.
// Those that were known before also end if a peer has revoked their client and lifted that
// again: this host was cut off meanwhile.
func (s *State) endRevoked(before map[subject]gossip.Intent, now time.Time) {
	latest := s.latest()
	missed := func(name string) bool {
		about := subject{gossip.Revoke, gossip.ClientID(name)}
		return latest[about].Counter > before[about].Counter
	}
	for _, i := range s.decided(gossip.Grant, latest) {
		client, _, _ := strings.Cut(i.Name, "/")
		old := before[subjectOf(i)].Counter == i.Counter
		if s.refuses(i.Name, now) || old && (missed(client) || missed(i.Name)) {
			s.endGrant(i.Name, i.Target)
		}
	}
}

// forgetOver drops the IDs of requests that are no longer remembered as granted.
func (s *State) forgetOver() {
	granted := s.decided(gossip.Grant, s.latest())
	s.Over = slices.DeleteFunc(s.Over, func(id string) bool {
		return !slices.ContainsFunc(granted, func(i gossip.Intent) bool { return i.Request == id })
	})
}

// forgetGrants drops all grants and requests: those of a state file that this host has not
// written, or not in the past. The peers may know them.
func (s *State) forgetGrants() {
	grant := func(i gossip.Intent) bool { return i.Kind == gossip.Grant && i.On }
	s.Mesh, s.Pending = slices.DeleteFunc(s.Mesh, grant), slices.DeleteFunc(s.Pending, grant)
}
