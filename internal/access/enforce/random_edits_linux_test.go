//go:build slow

package enforce_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// matchKind makes the matches and credentials of one kind. Each user has a group of the same name.
type matchKind struct {
	name       string
	match      func(name string) identify.Match
	viaGroup   func(name string) identify.Match // finds the same credential by its group; nil for tokens
	credential func(user, group string) credential
	group      bool // match is for a group
	recorded   bool // a client's revocation records such a match
}

// recordedName returns the name under which a record has a user's credential.
func (k matchKind) recordedName(user string) string {
	if k.name == "token" {
		return k.match(user).TokenSHA256[:8]
	}
	return user
}

// Rerun one history by its subtest's name. KUBERELAY_LONG=1 runs more seeds.
func TestARevocationHoldsThroughRandomReloadsAndRestarts(t *testing.T) {
	fakeAccounts(t)
	issuer, _, configure := withIssuers(t)
	idToken := func(user, group string) credential { return login(issuer, user, group) }
	bySubject := func(user string) identify.Match { return byClaim("corp", "sub", user) }
	byGroups := func(group string) identify.Match { return byClaim("corp", "groups", group) }
	for i, kind := range []matchKind{
		{"token", testdaemon.TokenMatch, nil, bearer, false, true},
		{"uid", byUID, byGroup, process, false, false},
		{"unixUser", byUser, byGroup, process, false, true},
		{"unixGroup", byGroup, byGroup, process, true, false},
		{"commonName", byCommonName, byOrganization, certificate, false, true},
		{"organization", byOrganization, byOrganization, certificate, true, false},
		{"sub", bySubject, byGroups, idToken, false, true},
		{"groups", byGroups, byGroups, idToken, true, false},
	} {
		for j, target := range []string{"client", "group", "person"} {
			if kind.name == "token" && target != "client" { // a static token names no person
				continue
			}
			for seed := range testenv.Size(4, 60) {
				t.Run(fmt.Sprintf("%s/%s/%d", kind.name, target, seed), func(t *testing.T) {
					random := rand.New(rand.NewPCG(uint64(seed), uint64(3*i+j)))
					s := scenario{Rand: random, t: t, kind: kind, target: target, configure: configure}
					s.ownClient = seed%2 == 0 && kind.name == "unixGroup" && target == "person"
					s.run()
				})
			}
		}
	}
}

// clientModel is a client whose matches are for users, or for their groups.
type clientModel struct {
	name, prefix     string
	users            []string
	people, viaGroup bool
	expires          time.Time
}

// scenario revokes kr-ann, and edits the configuration.
type scenario struct {
	*rand.Rand
	t         *testing.T
	kind      matchKind
	target    string
	ownClient bool // she also has a client for her numeric uid
	configure func(...config.Client) config.Configuration

	clients    []clientModel
	onlyRecord bool            // an edit has left only the record to refuse her
	hadRevoked map[string]bool // the users whose client has had a revoked name
}

func (s *scenario) run() {
	name := s.addClients()
	s.hadRevoked = make(map[string]bool)
	h := startHost(s.t, s.configuration())
	s.check(h)
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	h.revoke(name, until)
	testdaemon.Eventually(s.t, "the revocation", func() bool { return !h.serves(s.kind.credential("kr-ann", "kr-ann")) })
	for round := range 12 {
		gentle := round < 6 // at first, only make the edits that every revocation survives
		for range s.IntN(7) {
			s.edit(gentle)
		}
		switch {
		case s.IntN(3) > 0:
			s.t.Log("reload")
			h.reload(s.configuration())
		case gentle:
			s.t.Log("reload and restart")
			h.reload(s.configuration())
			h.restart(s.configuration())
		default:
			s.t.Log("restart")
			s.onlyRecord = true
			h.restart(s.configuration())
		}
		s.check(h)
		recorded := s.target == "person" || s.target == "client" && s.kind.recorded
		if (recorded || !s.onlyRecord) && h.serves(s.kind.credential("kr-ann", "kr-ann")) {
			s.t.Fatalf("%s is served; the records are %q", name, h.o.Access.Load().Revoked.Records)
		}
	}
	for _, r := range h.o.Store.Snapshot().Revoked {
		if !r.Until.Equal(until) || r.Reason != "has left" {
			s.t.Errorf("%+v has another end or reason than %s", r, name)
		}
	}
}

// check requires that a caller is refused exactly if their client has or had a revoked name, or a record has their
// credential.
func (s *scenario) check(h *host) {
	s.t.Helper()
	callers := [][2]string{{"kr-ann", "kr-ann"}, {"kr-ben", "kr-ben"}, {"kr-cid", "kr-cid"}}
	if s.target == "person" && s.kind.group { // her CA or issuer has moved her, and another has her group
		callers = append(callers, [2]string{"kr-ann", "kr-cid"}, [2]string{"kr-dan", "kr-ann"})
	}
	records := h.o.Access.Load().Revoked.Records
	for _, caller := range callers {
		user, group := caller[0], caller[1]
		client := s.clients[slices.IndexFunc(s.clients, func(c clientModel) bool { return slices.Contains(c.users, group) })]
		_, byName := records[client.name]
		s.hadRevoked[user] = s.hadRevoked[user] || byName
		byRecord := false
		for _, record := range records {
			isTheirs := func(e revocable.Entry) bool { return e.Name == s.kind.recordedName(user) }
			byRecord = byRecord || slices.ContainsFunc(record.Entries(), isTheirs)
		}
		byEarlierName := len(h.o.Access.Load().Revoked.Renamed[client.name]) > 0
		if byEarlierName && !s.hadRevoked[user] {
			s.t.Fatalf("the bystander %s has inherited a revocation; the records are %q", user, records)
		}
		if served := h.serves(s.kind.credential(user, group)); served == (byName || byEarlierName || byRecord) {
			s.t.Fatalf("%s of client %s is served: %t; the records are %q", user, client.name, served, records)
		}
		if byRecord && user != "kr-ann" && !s.hadRevoked[user] {
			s.t.Fatalf("the bystander %s is in the records %q", user, records)
		}
	}
}

// addClients returns the name to revoke.
func (s *scenario) addClients() string {
	a := clientModel{name: "a0", prefix: s.prefix(), users: []string{"kr-ann"}, people: s.target != "client"}
	b := clientModel{name: "b0", prefix: s.prefix(), users: []string{"kr-ben", "kr-cid"}, people: a.people}
	name := a.name
	if s.target == "person" {
		a.users = []string{"kr-ann", "kr-ben"}
		b.users = []string{"kr-cid"}
		name = "a0/" + a.prefix + "kr-ann"
	}
	s.clients = []clientModel{a, b}
	return name
}

func (s *scenario) configuration() config.Configuration {
	var all []config.Client
	for _, model := range s.clients {
		c := single(model.name)
		if model.people {
			c = people(model.name, model.prefix)
		}
		for _, user := range model.users {
			match := s.kind.match(user)
			if model.viaGroup {
				match = s.kind.viaGroup(user)
			}
			match.Expires = model.expires
			c.Match = append(c.Match, match)
		}
		all = append(all, c)
	}
	if s.ownClient {
		all = append(all, single("own", byUID("kr-ann")))
	}
	return s.configure(all...)
}

func (s *scenario) prefix() string {
	return []string{"", "corp:", "sso:", "corp-", "corp-eu-"}[s.IntN(5)]
}

func (s *scenario) edit(gentle bool) {
	at := s.IntN(len(s.clients))
	c, other := &s.clients[at], &s.clients[1-at]
	if !gentle && s.IntN(3) == 0 {
		s.onlyRecord = true
		s.replace(c, other)
		return
	}
	switch choice := s.IntN(4); {
	case choice == 0:
		name := fmt.Sprint(c.name[:1], s.IntN(4)) // which may be one of its earlier names
		if name != other.name {
			s.t.Logf("rename %s to %s", c.name, name)
			c.name = name
		}
	case choice == 1:
		s.t.Log("reverse the order")
		slices.Reverse(s.clients)
	case s.kind.name == "token":
		s.t.Logf("change expires of %s", c.name)
		c.expires = time.Now().AddDate(0, 0, 1+s.IntN(90))
	case choice == 2 && s.target == "person":
		s.t.Logf("move her to %s", c.name)
		for i := range s.clients {
			s.clients[i].users = slices.DeleteFunc(s.clients[i].users, func(user string) bool { return user == "kr-ann" })
		}
		c.users = append(c.users, "kr-ann")
	default:
		c.prefix = s.prefix()
		s.t.Logf("give %s the prefix %q", c.name, c.prefix)
	}
}

// replace deletes a client, and leaves its users to a new one. The other client may take its name.
func (s *scenario) replace(c, other *clientModel) {
	deleted := c.name
	c.name = fmt.Sprint("c", s.Uint32())
	c.prefix = s.prefix()
	if s.kind.viaGroup != nil {
		c.people = true
		c.viaGroup = true
	}
	s.t.Logf("delete %s, and add %s with the prefix %q", deleted, c.name, c.prefix)
	if s.IntN(2) == 0 {
		s.t.Logf("rename %s to %s", other.name, deleted)
		other.name = deleted
	}
}
