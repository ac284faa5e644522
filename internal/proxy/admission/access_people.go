package admission

import (
	"maps"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
)

// People are the persons of a client that is many people. Each is a client of its own, with
// the same grants. They are safe for concurrent use.
type People struct {
	client *Client // of which all are
	counts *Counts
	limits limit.Config

	mu    sync.RWMutex
	known map[string]person // by name; guarded by mu
	room  int               // how many may be known before the idle ones are forgotten; guarded by mu
}

const (
	// personIdle is how long a person is known after their last request.
	personIdle = 10 * time.Minute
	// personsKept is how many persons are known without a look for idle ones.
	personsKept = 1000
)

// NewPeople returns the people of a client, each with the limits.
func NewPeople(of *Client, counts *Counts, limits limit.Config) *People {
	return &People{client: of, counts: counts, limits: limits, known: make(map[string]person), room: personsKept}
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
	if len(p.known) >= p.room {
		now := time.Now()
		maps.DeleteFunc(p.known, func(_ string, c person) bool { return idle(c.Seen, c.Limiter, now) })
		p.room = max(personsKept, 2*len(p.known))
	}
	count := p.counts.Of(p.client.Name+"/"+name, p.limits)
	made := person{p.client.person(name, count), count}
	p.known[name] = made
	return made.Client
}

// person is one of the people, with what is counted of them.
type person struct {
	*Client
	count *Count
}

// current reports whether the person is known, and their count is the one that counts.
func (p person) current() bool { return p.Client != nil && !p.count.forgotten.Load() }

// person returns the client that one of its people is.
func (c *Client) person(name string, count *Count) *Client {
	one := &Client{
		Name: c.Name + "/" + name, Allowed: c.Allowed, Grants: make(map[string]*Grant, len(c.Grants)),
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

// All returns the persons who have called lately.
func (p *People) All() []*Client {
	p.mu.RLock()
	defer p.mu.RUnlock()
	all := make([]*Client, 0, len(p.known))
	for _, c := range p.known {
		all = append(all, c.Client)
	}
	return all
}

// idle reports whether a person has nothing open, and has not called for a while.
func idle(seen *Seen, limiter *limit.Limiter, now time.Time) bool {
	return now.Sub(seen.Last()) > personIdle && limiter.Usage() == limit.Usage{}
}

// PersonAs makes the user as whom each person calls.
type PersonAs struct {
	// Template has the names, and the groups that count.
	Template *header.Template
	// Claim is that of ID tokens with the groups.
	Claim string
}

// as returns the user as whom the identity calls by the grant; nil: the credential's own.
func (g *Grant) as(a *Access, i *identify.Identity) (*header.As, error) {
	if g.People == nil {
		return g.As, nil
	}
	groups, err := i.Groups(a.Directory, g.People.Claim)
	if err != nil {
		return nil, err
	}
	return g.People.Template.For(i.Person, groups)
}
