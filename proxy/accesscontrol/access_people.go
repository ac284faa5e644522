package accesscontrol

import (
	"errors"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// People tracks the members of a group client, which is a client with the field "people". Each member gets
// a [Client] with the group's grants, but with separate rate limits. People is safe for concurrent use.
type People struct {
	client *Client // the client to which the persons belong
	counts *Counts
	limits limit.Config

	mu      sync.RWMutex
	known   map[string]person // by name; guarded by mu
	pruneAt int               // the size of known at which idle persons are forgotten; guarded by mu
}

const (
	// personIdle is how long a person is remembered after their last request.
	personIdle = 10 * time.Minute
	// personsKept is how many persons are remembered before idle ones are pruned.
	personsKept = 1000
)

// NewPeople returns the People of a client. The limits apply to each person separately.
func NewPeople(of *Client, counts *Counts, limits limit.Config) *People {
	return &People{client: of, counts: counts, limits: limits, known: make(map[string]person), pruneAt: personsKept}
}

// Of returns the client of one person.
func (p *People) Of(name string) *Client {
	p.mu.RLock()
	known := p.known[name]
	p.mu.RUnlock()
	if known.current() {
		return known.Client
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if known = p.known[name]; known.current() {
		return known.Client
	}
	if len(p.known) >= p.pruneAt {
		now := time.Now()
		maps.DeleteFunc(p.known, func(_ string, c person) bool { return idle(c.Seen, c.Limiter, now) })
		p.pruneAt = max(personsKept, 2*len(p.known))
	}
	count := p.counts.Of(revocable.OfPerson(p.client.Name, name).String(), p.limits)
	made := person{p.client.person(name, count), count}
	p.known[name] = made
	return made.Client
}

// person is one person of a client, with that person's counters.
type person struct {
	*Client
	count *Count
}

// current reports whether the person is known, and their count has not been dropped from [Counts].
func (p person) current() bool { return p.Client != nil && !p.count.forgotten.Load() }

// person returns the Client that represents one of the client's people.
func (c *Client) person(name string, count *Count) *Client {
	one := &Client{
		Name: revocable.OfPerson(c.Name, name).String(), Allowed: c.Allowed, Grants: make(map[string]*Grant, len(c.Grants)),
		Limiter: count.Limiter, Seen: &count.Seen, Surplus: &count.Surplus,
	}
	for cluster, grant := range c.Grants {
		one.Grants[cluster] = &Grant{Terms: grant.Terms}
	}
	for cluster, grants := range c.OnRequest {
		if one.OnRequest == nil {
			one.OnRequest = make(map[string][]*Grant, len(c.OnRequest))
		}
		for _, grant := range grants {
			one.OnRequest[cluster] = append(one.OnRequest[cluster], &Grant{Terms: grant.Terms})
		}
	}
	return one
}

// All returns the persons who have called recently.
func (p *People) All() []*Client {
	p.mu.RLock()
	defer p.mu.RUnlock()
	all := make([]*Client, 0, len(p.known))
	for _, c := range p.known {
		all = append(all, c.Client)
	}
	return all
}

// Callers returns the names of recent callers, as CLIENT/PERSON. Unlike [People.All], it includes
// persons who have not called since the last reload.
func (p *People) Callers() (names []string) {
	p.counts.mu.Lock()
	defer p.counts.mu.Unlock()
	for name, count := range p.counts.byName {
		if client, _, one := revocable.Name(name).Split(); one && client == p.client.Name && count.Seen.Requests() > 0 {
			names = append(names, name)
		}
	}
	return names
}

// idle reports whether a person has no open request, and has not called for personIdle.
func idle(seen *Seen, limiter *limit.Limiter, now time.Time) bool {
	return now.Sub(seen.Last()) > personIdle && limiter.Usage() == limit.Usage{}
}

// PersonAs says which user each person is impersonated as.
type PersonAs struct {
	// Template builds the user's name, and selects the groups that are passed on.
	Template *header.Template
	// Claim is the name of the ID token's claim that has the groups.
	Claim string
}

var errGrantRefused = errors.New("your grant for this cluster is refused, because its configuration has an empty value; " +
	"ask an administrator to correct what kuberelay check reports")

// as returns the user that is impersonated when the identity uses this grant. It returns nil for
// the credential's own user.
func (g *Grant) as(a *Access, i *identify.Identity) (*header.As, error) {
	if g.Refused {
		return nil, errGrantRefused
	}
	if g.People == nil {
		return g.As, nil
	}
	as, err := g.personAs(a, i)
	fromPerson := strings.Contains(g.People.Template.User.User, header.PersonMark)
	if err != nil || !fromPerson || a.CheckUser == nil {
		return as, err
	}
	if err := a.CheckUser(i, g.Cluster.Name, as.User()); err != nil {
		return nil, err
	}
	return as, nil
}

func (g *Grant) personAs(a *Access, i *identify.Identity) (*header.As, error) {
	if len(g.People.Template.AllowGroups) == 0 { // so a failed lookup of groups does not matter
		return g.People.Template.For(i.Person, nil)
	}
	groups, err := i.Groups(a.Directory, g.People.Claim)
	if err != nil {
		return nil, err
	}
	return g.People.Template.For(i.Person, groups)
}
