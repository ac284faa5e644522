//go:build slow

package enforce_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// matchKind makes the matches and credentials of one kind. Each user has a group of the same name.
type matchKind struct {
	name       string
	match      func(name string) identify.Match
	credential func(user, group string) credential
	group      bool
}

// Rerun one history by its subtest's name. KUBERELAY_LONG=1 runs more seeds.
func TestARevocationHoldsThroughRandomReloadsAndRestarts(t *testing.T) {
	fakeAccounts(t)
	issuer := fakeissuer.Start(t)
	corp := identify.IssuerConfig{Name: "corp", URL: issuer.URL, Audience: "kuberelay", CAFile: filepath.Join(t.TempDir(), "ca")}
	if err := os.WriteFile(corp.CAFile, issuer.Authority(), 0o600); err != nil {
		t.Fatal(err)
	}
	idToken := func(user, group string) credential {
		return bearer(issuer.IDToken(map[string]any{"sub": user, "groups": []string{group}}), "")
	}
	for i, kind := range []matchKind{
		{"token", testdaemon.TokenMatch, bearer, false},
		{"uid", byUID, process, false},
		{"unixUser", byUser, process, false},
		{"unixGroup", byGroup, process, true},
		{"commonName", byCommonName, certificate, false},
		{"organization", byOrganization, certificate, true},
		{"sub", func(user string) identify.Match { return byClaim("corp", "sub", user) }, idToken, false},
		{"groups", func(group string) identify.Match { return byClaim("corp", "groups", group) }, idToken, true},
	} {
		for j, target := range []string{"client", "group", "person"} {
			if kind.name == "token" && target != "client" { // a static token names no person
				continue
			}
			for seed := range testenv.Size(3, 60) {
				t.Run(fmt.Sprintf("%s/%s/%d", kind.name, target, seed), func(t *testing.T) {
					s := scenario{Rand: rand.New(rand.NewPCG(uint64(seed), uint64(3*i+j))), t: t, kind: kind, target: target}
					s.cfg.Issuers = []identify.IssuerConfig{corp}
					s.run(seed%2 == 0)
				})
			}
		}
	}
}

// scenario revokes kr-ann, and edits the configuration within the limits that the manual names.
type scenario struct {
	*rand.Rand
	t      *testing.T
	kind   matchKind
	target string
	cfg    config.Configuration
}

func (s *scenario) run(ownClient bool) {
	name := s.configure(ownClient)
	revoked := []credential{s.kind.credential("kr-ann", "kr-ann")}
	bystanders := []credential{s.kind.credential("kr-ben", "kr-ben"), s.kind.credential("kr-cid", "kr-cid")}
	if s.target == "person" && s.kind.group {
		revoked = append(revoked, s.kind.credential("kr-ann", "kr-cid")) // her CA or issuer has moved her
		bystanders = append(bystanders, s.kind.credential("kr-dan", "kr-ann"))
	}
	h := startHost(s.t, s.cfg)
	refuses := func(c credential) bool { return !h.serves(c) }
	if slices.ContainsFunc(revoked, refuses) {
		s.t.Fatal("she is refused before the revocation")
	}
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	h.revoke(name, until)
	testdaemon.Eventually(s.t, "the revocation", func() bool { return refuses(revoked[0]) })
	for range 12 {
		if s.IntN(4) == 0 {
			s.t.Log("restart")
			h.restart(s.cfg)
		} else {
			for range 1 + s.IntN(6) {
				s.edit()
			}
			s.t.Log("reload")
			h.reload(s.cfg)
		}
		if slices.ContainsFunc(revoked, h.serves) {
			s.t.Fatalf("%s is served; revoked are %q", name, h.revoked())
		}
		if slices.ContainsFunc(bystanders, refuses) {
			s.t.Fatalf("a bystander is refused; revoked are %q", h.revoked())
		}
	}
	for _, r := range h.o.Store.Snapshot().Revoked {
		if !r.Until.Equal(until) || r.Reason != "has left" {
			s.t.Errorf("%+v has another end or reason than %s", r, name)
		}
	}
}

// configure adds the clients, and returns the name to revoke.
func (s *scenario) configure(ownClient bool) string {
	ann, ben, cid := s.kind.match("kr-ann"), s.kind.match("kr-ben"), s.kind.match("kr-cid")
	prefix := s.prefix()
	switch s.target {
	case "client":
		s.cfg.Clients = []config.Client{single("a0", ann), single("b0", ben, cid)}
		return "a0"
	case "group":
		s.cfg.Clients = []config.Client{people("a0", prefix, ann), people("b0", s.prefix(), ben, cid)}
		return "a0"
	}
	s.cfg.Clients = []config.Client{people("a0", prefix, ann, ben), people("b0", s.prefix(), cid)}
	if ownClient && s.kind.name == "unixGroup" {
		s.cfg.Clients = append(s.cfg.Clients, single("c0", byUID("kr-ann")))
	}
	return "a0/" + prefix + "kr-ann"
}

func (s *scenario) prefix() string {
	return []string{"", "corp:", "sso:", "corp-", "corp-eu-"}[s.IntN(5)]
}

func (s *scenario) edit() {
	all := s.cfg.Clients
	c := &all[s.IntN(len(all))]
	switch choice := s.IntN(4); {
	case choice == 0:
		name := fmt.Sprint(c.Name[:1], s.IntN(4)) // which may be one of its earlier names
		s.t.Logf("rename %s to %s", c.Name, name)
		c.Name = name
	case choice == 1:
		s.t.Logf("put %s first", c.Name)
		all[0], *c = *c, all[0]
	case s.kind.name == "token":
		s.t.Logf("change expires of %s", c.Name)
		c.Match[0].Expires = time.Now().AddDate(0, 0, 1+s.IntN(90))
	case c.People == nil:
	case choice == 2 && s.target == "person":
		s.t.Logf("move her to %s", c.Name)
		hers := s.kind.match("kr-ann")
		for i := range all {
			all[i].Match = slices.DeleteFunc(all[i].Match, func(m identify.Match) bool { return reflect.DeepEqual(m, hers) })
		}
		c.Match = append(c.Match, hers)
	default:
		c.People = &identify.People{Prefix: s.prefix()}
		s.t.Logf("give %s the prefix %q", c.Name, c.People.Prefix)
	}
}
