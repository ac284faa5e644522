package config

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// maxComparisons limits the search for hidden groups, which takes quadratic time and delays a start. It is enough for
// 1,000 groups with a policy each.
const maxComparisons = 2_000_000

// narrowWarnings warns about each group that takes precedence over a group with more permissions at the same
// cluster, so that joining it takes permissions away. If neither policy contains the other, no order is better,
// so there is no warning.
func (c *Configuration) narrowWarnings() (w []string) {
	levels := newAccessLevels(c)
	var more []string
	for i := range c.Clients {
		if levels.comparisons > maxComparisons {
			break
		}
		wider, clusters := levels.hiddenBy(i)
		switch first := &c.Clients[i]; {
		case wider == nil:
		case len(w) < message.MaxListed:
			advice := fmt.Sprintf("move %s above %s", wider.Name, first.Name)
			if first.People == nil { // it wins in any order
				advice = fmt.Sprintf("add people to %s, and put it below %s", first.Name, wider.Name)
			}
			w = append(w, fmt.Sprintf("client %s hides the wider client %s at cluster %s, because only one applies to a person who matches both: unless that is meant, %s",
				first.Name, wider.Name, message.List(clusters), advice))
		default:
			more = append(more, first.Name)
		}
	}
	if len(more) > 0 {
		w = append(w, "further clients that hide wider ones: "+message.List(more))
	}
	return w
}

// accessLevel is what a client may do at a cluster where it has a permanent grant.
type accessLevel struct {
	policy    *comparedPolicy
	onRequest bool // it can request another policy there
}

// accessLevels has the clients with people, which are the ones that can be hidden.
type accessLevels struct {
	c        *Configuration
	policies map[string]*comparedPolicy    // by name; policies with the same rules share a value
	all      []accessLevel                 // the distinct levels of those clients
	clients  map[levelAt][]int             // indexes in [Configuration.Clients], ascending
	wider    map[accessLevel][]accessLevel // the results of widerThan

	comparisons int // of levels and of clients, so far
}

type levelAt struct {
	accessLevel
	cluster string
}

func newAccessLevels(c *Configuration) *accessLevels {
	l := &accessLevels{
		c: c, policies: comparedPolicies(c.Policies),
		clients: make(map[levelAt][]int), wider: make(map[accessLevel][]accessLevel),
	}
	distinct := make(map[accessLevel]bool)
	for i := range c.Clients {
		if c.Clients[i].People == nil {
			continue
		}
		for cluster, level := range l.of(&c.Clients[i]) {
			at := levelAt{level, cluster}
			l.clients[at] = append(l.clients[at], i)
			distinct[level] = true
		}
	}
	l.all = slices.Collect(maps.Keys(distinct))
	return l
}

// of returns a client's levels by cluster.
func (l *accessLevels) of(c *Client) map[string]accessLevel {
	levels := make(map[string]accessLevel, len(c.Grants))
	for i := range c.Grants {
		if g := &c.Grants[i]; g.OnRequest == nil && l.policies[g.Policy] != nil {
			levels[g.Cluster] = accessLevel{policy: l.policies[g.Policy]}
		}
	}
	for i := range c.Grants {
		g := &c.Grants[i]
		if level, permanent := levels[g.Cluster]; permanent && g.OnRequest != nil && l.policies[g.Policy] != level.policy {
			level.onRequest = true
			levels[g.Cluster] = level
		}
	}
	return levels
}

// hiddenBy returns a wider client that client i hides, and the clusters where it does. It returns nil if there is none.
func (l *accessLevels) hiddenBy(i int) (wider *Client, clusters []string) {
	group := l.c.Clients[i].asGroup()
	if len(group.Match) == 0 {
		return nil, nil
	}
	byClient := make(map[int][]string)
	first := len(l.c.Clients)
	for cluster, own := range l.of(&group) {
		for _, other := range l.widerThan(own) {
			l.comparisons++
			j := l.firstHidden(i, &group, l.clients[levelAt{other, cluster}])
			if j >= 0 {
				byClient[j] = append(byClient[j], cluster)
				first = min(first, j)
			}
		}
	}
	if len(byClient) == 0 {
		return nil, nil
	}
	slices.Sort(byClient[first])
	return &l.c.Clients[first], byClient[first]
}

// firstHidden returns the first of the candidates over which client i wins, or -1.
func (l *accessLevels) firstHidden(i int, group *Client, candidates []int) int {
	if group.People != nil { // it wins only over later clients
		later, _ := slices.BinarySearch(candidates, i+1)
		candidates = candidates[later:]
	}
	for _, j := range candidates {
		l.comparisons++
		if group.mayWinOver(&l.c.Clients[j], true, l.c.Issuers) {
			return j
		}
	}
	return -1
}

// widerThan returns the levels that allow all that own does, and more.
func (l *accessLevels) widerThan(own accessLevel) []accessLevel {
	wider, known := l.wider[own]
	if known {
		return wider
	}
	l.comparisons += len(l.all)
	for _, other := range l.all {
		if other.covers(own) && !own.covers(other) {
			wider = append(wider, other)
		}
	}
	l.wider[own] = wider
	return wider
}

// covers reports whether a allows all that other does.
func (a accessLevel) covers(other accessLevel) bool {
	if other.onRequest && !a.onRequest {
		return false
	}
	return a.policy.contains(other.policy)
}

// asGroup returns a copy of the client without the matches that name an individual. Those are a deliberate choice
// for that person.
func (c *Client) asGroup() Client {
	group := *c
	group.Match = nil
	for i := range c.Match {
		m := &c.Match[i]
		if len(m.Groups()) > 0 || (m.OIDC != nil && c.People != nil) {
			group.Match = append(group.Match, *m)
		}
	}
	return group
}
