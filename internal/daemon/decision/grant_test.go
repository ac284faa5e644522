package decision

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
)

// terms are those of the configuration: dev, and every other client, can request all.
func terms(maxFor time.Duration, approvals int) func(string) []OnRequest {
	return func(string) []OnRequest { return []OnRequest{{"prod", "all", maxFor, approvals}} }
}

func asked(client string) Grant {
	return Grant{
		ID: "id-" + client[max(0, len(client)-8):], GrantName: GrantName{client, "prod", "all"}, Reason: "why",
		Wanted: time.Hour, Until: time.Now().Add(24 * time.Hour),
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// list describes grants: CLIENT, with a question mark while it waits.
func list(all []Grant) string {
	var names []string
	for _, g := range all {
		name := g.Client
		if g.Wanted > 0 {
			name += "?"
		}
		names = append(names, name)
	}
	return strings.Join(names, " ")
}

func at(d time.Duration) Moment { return Moment{time.Now().Round(0).Add(d), d} }

func TestAGrantFromItsRequestToItsEnd(t *testing.T) {
	s, configured := openStore(t, ""), terms(4*time.Hour, 2)
	var l Ledger
	want := func(after time.Duration, want string) (all []Grant) {
		t.Helper()
		if all = l.Grants(s.Snapshot(), configured, at(after)); list(all) != want {
			t.Errorf("after %v: %q, want %q", after, list(all), want)
		}
		return all
	}
	must(t, s.Grant(asked("dev/ann")))
	first := want(0, "dev/ann?")[0].Approve("bob", 2, time.Now())
	must(t, s.Grant(first))
	second := want(0, "dev/ann?")[0]
	if !slices.Equal(second.ApprovedBy, []string{"bob"}) || second.ID != first.ID || second.Reason != "why" {
		t.Errorf("with one approval: %+v", second)
	}
	must(t, s.Grant(second.Approve("eve", 2, time.Now())))
	want(0, "dev/ann")
	want(59*time.Minute, "dev/ann")
	want(time.Hour, "")
	if got := list(new(Ledger).Grants(s.Snapshot(), terms(4*time.Hour, 3), at(0))); got != "" {
		t.Errorf("where three approvals are needed: %q", got)
	}
	if got := list(new(Ledger).Grants(s.Snapshot(), terms(time.Minute, 2), at(0))); got != "" {
		t.Errorf("where it can be had for a minute: %q", got)
	}
	if got := list(new(Ledger).Grants(s.Snapshot(), func(string) []OnRequest { return nil }, at(0))); got != "" {
		t.Errorf("where it is not configured: %q", got)
	}
	must(t, s.EndGrant(GrantName{"dev/ann", "prod", "all"}))
	if got := list(new(Ledger).Grants(s.Snapshot(), configured, at(0))); got != "" {
		t.Errorf("once it was ended: %q", got)
	}
}

// TestAClockThatJumpsProlongsNothing: a grant for an hour is looked at when the clock on the
// wall and the one that cannot be set have gone on by these times since it began.
func TestAClockThatJumpsProlongsNothing(t *testing.T) {
	type look struct{ wall, up time.Duration }
	const m = time.Minute
	for name, c := range map[string]struct {
		looks []look
		want  string // what is in effect at each
	}{
		"a clock that is right":                    {[]look{{0, 0}, {59 * m, 59 * m}, {60 * m, 60 * m}}, "yes yes no"},
		"set back":                                 {[]look{{20 * m, 20 * m}, {10 * m, 40 * m}, {30 * m, 60 * m}}, "yes yes no"},
		"set back again and again":                 {[]look{{0, 0}, {0, 30 * m}, {0, 59 * m}, {0, 60 * m}, {0, 600 * m}}, "yes yes yes no no"},
		"set back to before it was approved":       {[]look{{20 * m, 20 * m}, {-6 * m, 21 * m}, {22 * m, 22 * m}}, "yes no no"},
		"set ahead and back":                       {[]look{{0, 0}, {120 * m, 1 * m}, {2 * m, 2 * m}}, "yes no no"},
		"asleep for two hours":                     {[]look{{0, 0}, {120 * m, 1}}, "yes no"},
		"behind that of the host that approved it": {[]look{{-4 * m, 0}, {55 * m, 59 * m}, {56 * m, 60 * m}}, "yes yes no"},
	} {
		t.Run(name, func(t *testing.T) {
			s := openStore(t, "")
			must(t, s.Grant(asked("ann").Approve("bob", 1, time.Now())))
			began := s.Snapshot().Pending[0].At
			var l Ledger
			var got []string
			for _, look := range c.looks {
				all := l.Grants(s.Snapshot(), terms(4*time.Hour, 1), Moment{began.Add(look.wall), look.up})
				got = append(got, map[bool]string{true: "yes", false: "no"}[len(all) > 0])
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s, want %s", strings.Join(got, " "), c.want)
			}
		})
	}
}

// TestNoGrantsFromAnotherHostsFile: what restricts is taken over, and what gives rights is not.
func TestNoGrantsFromAnotherHostsFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	s := openStore(t, path)
	must(t, s.Grant(asked("ann").Approve("bob", 1, time.Now())))
	must(t, s.Grant(asked("ben")))
	must(t, s.Revoke("eve", time.Time{}, ""))
	written, err := os.ReadFile(path)
	must(t, err)
	for name, c := range map[string]struct {
		edit func(*State)
		want string
	}{
		"its own":             {func(*State) {}, "ann ben?"},
		"another host's":      {func(s *State) { s.Host = "bastion-2" }, ""},
		"one without a host":  {func(s *State) { s.Host = "" }, ""},
		"one from the future": {func(s *State) { s.Recorded = s.Recorded.Add(time.Hour) }, ""},
		"one that the peers knew": {func(s *State) {
			s.Host, s.Mesh, s.Pending = "bastion-2", s.Pending, nil
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var state State
			must(t, json.Unmarshal(written, &state))
			c.edit(&state)
			raw, err := json.Marshal(state)
			must(t, err)
			must(t, os.WriteFile(path, raw, 0o600))
			again := openStore(t, path)
			if got := list(new(Ledger).Grants(again.Snapshot(), terms(4*time.Hour, 1), at(0))); got != c.want {
				t.Errorf("granted: %q, want %q", got, c.want)
			}
			if len(again.Revocations()) != 1 {
				t.Error("eve is no longer revoked")
			}
		})
	}
}

// TestARevocationEndsGrants, also those that wait, of this client or person alone: people's
// names may have slashes.
func TestARevocationEndsGrants(t *testing.T) {
	for _, c := range []struct{ revoked, want string }{
		{"dev", "develop dev2/ann"},
		{"dev/ann", "dev/ann/x dev/anna develop dev2/ann"},
		{"dev/an", "dev/ann dev/ann/x dev/anna develop dev2/ann"},
		{"certificate:1f", "dev/ann dev/ann/x dev/anna develop dev2/ann"},
	} {
		s := openStore(t, "")
		for _, name := range []string{"dev/ann", "dev/ann/x", "dev/anna", "develop", "dev2/ann"} {
			must(t, s.Grant(asked(name).Approve("", 0, time.Now())))
		}
		must(t, s.Revoke(c.revoked, time.Time{}, ""))
		must(t, s.Unrevoke(c.revoked))
		if got := list(new(Ledger).Grants(s.Snapshot(), terms(4*time.Hour, 0), at(0))); got != c.want {
			t.Errorf("after the revocation of %s was lifted: %q, want %q", c.revoked, got, c.want)
		}
	}
}

// TestAPeersRevocationEndsGrants for good, whichever of the two this host learns of first, and
// even if it was cut off until the revocation was lifted.
func TestAPeersRevocationEndsGrants(t *testing.T) {
	made := openStore(t, "")
	must(t, made.Grant(asked("dev/ann").Approve("", 0, time.Now())))
	granted := made.Snapshot().Pending[0]
	granted.By = "b"
	revoked := gossip.Intent{Kind: gossip.Revoke, Target: gossip.ClientID("dev"), On: true, By: "b", Counter: 1}
	lifted := gossip.Intent{Kind: gossip.Revoke, Target: gossip.ClientID("dev"), By: "b", Counter: 2}
	later := granted
	later.Request, later.Counter = "later", granted.Counter+1
	for name, c := range map[string]struct {
		news [][]gossip.Intent
		want string
	}{
		"a grant, then a revocation":      {[][]gossip.Intent{{granted}, {granted, revoked}, {granted, lifted}}, ""},
		"a revocation, then a grant":      {[][]gossip.Intent{{revoked}, {granted, revoked}, {granted, lifted}}, ""},
		"a revocation that it missed":     {[][]gossip.Intent{{granted}, {granted, lifted}}, ""},
		"a grant after that":              {[][]gossip.Intent{{granted}, {later, lifted}, {later, lifted}}, "dev/ann"},
		"an old revocation, at its start": {[][]gossip.Intent{{granted, lifted}, {granted, lifted}}, "dev/ann"},
	} {
		s := openStore(t, "")
		for _, peers := range c.news {
			s.Settle(peers, s.Snapshot().Pending, &Known{Clients: map[string]string{gossip.ClientID("dev"): "dev"}})
		}
		if got := list(new(Ledger).Grants(s.Snapshot(), terms(4*time.Hour, 0), at(0))); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// TestWhatIsNotRevokedEndsNothing: peers would take another lift for the end of a revocation that
// they have missed.
func TestWhatIsNotRevokedEndsNothing(t *testing.T) {
	s := openStore(t, "")
	s.Settle([]gossip.Intent{{Kind: gossip.Revoke, Target: gossip.ClientID("dev"), By: "b", Counter: 2}}, nil, &Known{})
	must(t, s.Unrevoke("dev"))
	if sent := s.Snapshot().Pending; len(sent) > 0 {
		t.Errorf("lifting what is lifted sends %+v", sent)
	}
}

// It could outrank a drain that a peer has decided on since the first one.
func TestASecondUndrainIsNotSent(t *testing.T) {
	s := openStore(t, "")
	s.Settle([]gossip.Intent{{Kind: gossip.Drain, Target: "key", By: "b", Counter: 2}}, nil, &Known{})
	must(t, s.Drain("prod", "10.0.0.1:6443", false, "key"))
	if sent := s.Snapshot().Pending; len(sent) > 0 {
		t.Errorf("undraining what is undrained sends %+v", sent)
	}
}

// TestWhatForgersCannotGrant: a decision has to name exactly whom and what it is about.
func TestWhatForgersCannotGrant(t *testing.T) {
	now := time.Now()
	good := gossip.Intent{
		Kind: gossip.Grant, Target: gossip.GrantID("dev/ann", "prod", "all"), Name: "dev/ann", On: true,
		Request: "1", At: now, Until: now.Add(time.Hour), ApprovedBy: "bob", By: "b", Counter: 1,
	}
	for name, c := range map[string]struct {
		edit func(*gossip.Intent)
		want string
	}{
		"a proper one":      {func(*gossip.Intent) {}, "dev/ann"},
		"for somebody else": {func(i *gossip.Intent) { i.Name = "dev/eve" }, ""},
		"for another grant": {func(i *gossip.Intent) { i.Target = gossip.GrantID("dev/ann", "prod", "other") }, ""},
		"without an end":    {func(i *gossip.Intent) { i.Until = time.Time{} }, ""},
		"without a request": {func(i *gossip.Intent) { i.Request = "" }, ""},
		"without approval":  {func(i *gossip.Intent) { i.ApprovedBy = "" }, ""},
		"for a year":        {func(i *gossip.Intent) { i.Until = now.Add(365 * 24 * time.Hour) }, ""},
		"as of next year":   {func(i *gossip.Intent) { i.At = now.Add(300 * 24 * time.Hour); i.Until = i.At.Add(time.Hour) }, ""},
		"a NUL in its names": {func(i *gossip.Intent) {
			i.Name = "dev/ann\x00prod"
			i.Target = gossip.GrantID("dev/ann", "prod\x00prod", "all")
		}, ""},
	} {
		forged := good
		c.edit(&forged)
		if got := list(new(Ledger).Grants(State{Mesh: []gossip.Intent{forged}}, terms(4*time.Hour, 1), Moment{Wall: now})); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestSteps(t *testing.T) {
	waits, other := asked("ann"), asked("ben")
	has := waits.Approve("bob", 1, time.Now())
	half := waits.Approve("bob", 2, time.Now())
	for name, c := range map[string]struct {
		before, now []Grant
		want        string
	}{
		"nothing":           {[]Grant{waits, other}, []Grant{waits, other}, ""},
		"requested":         {nil, []Grant{waits}, "requested ann"},
		"half approved":     {[]Grant{waits}, []Grant{half}, ""},
		"approved":          {[]Grant{half}, []Grant{has}, "granted ann"},
		"at once":           {nil, []Grant{has}, "granted ann"},
		"waits again":       {[]Grant{has}, []Grant{waits}, "ended ann"},
		"refused":           {[]Grant{waits, other}, []Grant{other}, "refused ann"},
		"over":              {[]Grant{has}, nil, "ended ann"},
		"another one's end": {[]Grant{has, other}, []Grant{has}, "refused ben"},
	} {
		var got []string
		for _, s := range Steps(c.before, c.now) {
			got = append(got, fmt.Sprintf("%s %s", s.Name, s.Client))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// TestStepsOfARequestHaveOneCounter, by which gossip orders them, and the next request has a
// higher one: how much else is decided does not matter.
func TestStepsOfARequestHaveOneCounter(t *testing.T) {
	s, name := openStore(t, ""), GrantName{"ann", "prod", "all"}
	sent := func(want uint64) {
		t.Helper()
		pending := ToSend(s.Snapshot().Pending, s.Snapshot().Mesh, time.Now())
		if len(pending) != 1 || pending[0].Counter != want {
			t.Fatalf("sent: %+v, want one with the counter %d", pending, want)
		}
		s.Settle(pending, nil, &Known{})
	}
	first, second := asked("ann"), asked("ann")
	second.ID = "another"
	s.Request(first)
	sent(1)
	must(t, s.Grant(first.Approve("bob", 2, time.Now())))
	sent(1)
	must(t, s.Grant(first.Approve("eve", 1, time.Now())))
	sent(1)
	must(t, s.EndGrant(name))
	sent(1)
	s.Request(second)
	sent(2)
	s.GiveBack(name)
	sent(2)
}

// TestRequestsDoNotWaitForTheDisk, nor does anybody who looks at what was decided.
func TestRequestsDoNotWaitForTheDisk(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	s := openStore(t, path)
	s.writing.Lock() // as a write does that takes long
	s.Request(asked("ann"))
	if len(s.Snapshot().Pending) != 1 {
		t.Error("the request is not known")
	}
	s.writing.Unlock()
	must(t, s.Flush())
	if len(openStore(t, path).Snapshot().Pending) != 1 {
		t.Error("the request is not saved")
	}
}

// TestTheEndOfAGrantIsRemembered: a restart with a clock that is behind does not bring back what
// was over, no matter which host has granted it.
func TestTheEndOfAGrantIsRemembered(t *testing.T) {
	for name, c := range map[string]struct {
		by   string
		end  time.Duration // by the clock that cannot be set
		wall time.Duration
		send bool
	}{
		"granted without gossip":            {"", time.Hour, time.Hour, true},
		"granted by this host":              {"a", time.Hour, time.Hour, true},
		"granted by another one":            {"b", time.Hour, time.Hour, false},
		"over by the one clock":             {"b", time.Hour, time.Minute, false},
		"over by the other":                 {"b", time.Minute, time.Hour, false},
		"from the future":                   {"b", time.Minute, -time.Hour, false},
		"from the future, by its own clock": {"a", time.Minute, -time.Hour, true},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "state.json")
			s, configured := openStore(t, path), terms(4*time.Hour, 1)
			must(t, s.Grant(asked("ann").Approve("bob", 1, time.Now())))
			if c.by != "" {
				known := slices.Clone(s.Snapshot().Pending)
				known[0].By = c.by
				s.Settle(known, nil, &Known{})
			}
			var l Ledger
			if got := list(l.Grants(s.Snapshot(), configured, at(0))); got != "ann" || len(l.Over()) > 0 {
				t.Fatalf("at first: %q, over: %v", got, l.Over())
			}
			if got := list(l.Grants(s.Snapshot(), configured, Moment{time.Now().Add(c.wall), c.end})); got != "" || list(l.Over()) != "ann" {
				t.Fatalf("later: %q, over: %v", got, l.Over())
			}
			if send := s.Drop(l.Over(), "a"); send != c.send {
				t.Errorf("the others have to learn of it: %v", send)
			}
			must(t, s.Flush())
			again := openStore(t, path)
			if got := list(new(Ledger).Grants(again.Snapshot(), configured, at(0))); got != "" {
				t.Errorf("after a restart: %q", got)
			}
			again.Settle(again.Snapshot().Mesh, again.Snapshot().Pending, &Known{})
			if got := list(new(Ledger).Grants(again.Snapshot(), configured, at(0))); got != "" {
				t.Errorf("after news of the peers: %q", got)
			}
			again.Settle(nil, nil, &Known{})
			if over := again.Snapshot().Over; len(over) > 0 {
				t.Errorf("remembered although nobody has it: %v", over)
			}
		})
	}
}
