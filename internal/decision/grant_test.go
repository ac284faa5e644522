package decision

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
)

func nameOf(client string) GrantName { return GrantName{client, "prod", "all"} }

// asked returns a pending request.
func asked(client string) gossip.Decision {
	return gossip.Decision{
		Kind: gossip.Grant, Target: nameOf(client).Target(), Name: client, On: true, Request: "id-" + client,
		Reason: "why", Wanted: time.Hour, At: time.Now().UTC(), Until: time.Now().Add(24 * time.Hour).UTC(),
	}
}

// approved returns a grant that is active for an hour.
func approved(client string) gossip.Decision {
	i := asked(client)
	i.Wanted, i.Until, i.ApprovedBy = 0, i.At.Add(time.Hour), "bob"
	return i
}

// list describes the grants of a store: CLIENT, with a question mark while it is pending.
func list(s *Store) string {
	var names []string
	for _, i := range s.Snapshot().Grants() {
		if i.Wanted > 0 {
			i.Name += "?"
		}
		names = append(names, i.Name)
	}
	return strings.Join(names, " ")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestNoGrantsFromAnotherHostsFile: what restricts is taken over, and what gives rights is not.
func TestNoGrantsFromAnotherHostsFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	s := openStore(t, path)
	must(t, s.Grant(approved("ann")))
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
			if got := list(again); got != c.want {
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
			must(t, s.Grant(approved(name)))
		}
		must(t, s.Revoke(c.revoked, time.Time{}, ""))
		must(t, s.Unrevoke(c.revoked))
		if got := list(s); got != c.want {
			t.Errorf("after the revocation of %s was lifted: %q, want %q", c.revoked, got, c.want)
		}
	}
}

// TestAPeersRevocationEndsGrants for good, whichever of the two this host learns of first, and
// even if it was cut off until the revocation was lifted.
func TestAPeersRevocationEndsGrants(t *testing.T) {
	made := openStore(t, "")
	must(t, made.Grant(approved("dev/ann")))
	granted := made.Snapshot().Pending[0]
	granted.By = "b"
	revoked := gossip.Decision{Kind: gossip.Revoke, Target: gossip.ClientID("dev"), On: true, By: "b", Counter: 1}
	lifted := gossip.Decision{Kind: gossip.Revoke, Target: gossip.ClientID("dev"), By: "b", Counter: 2}
	later := granted
	later.Request, later.Counter = "later", granted.Counter+1
	for name, c := range map[string]struct {
		news [][]gossip.Decision
		want string
	}{
		"a grant, then a revocation":      {[][]gossip.Decision{{granted}, {granted, revoked}, {granted, lifted}}, ""},
		"a revocation, then a grant":      {[][]gossip.Decision{{revoked}, {granted, revoked}, {granted, lifted}}, ""},
		"a revocation that it missed":     {[][]gossip.Decision{{granted}, {granted, lifted}}, ""},
		"a grant after that":              {[][]gossip.Decision{{granted}, {later, lifted}, {later, lifted}}, "dev/ann"},
		"an old revocation, at its start": {[][]gossip.Decision{{granted, lifted}, {granted, lifted}}, "dev/ann"},
	} {
		s := openStore(t, "")
		for _, peers := range c.news {
			s.Settle(peers, s.Snapshot().Pending, &Known{Clients: map[string]string{gossip.ClientID("dev"): "dev"}})
		}
		if got := list(s); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// TestLiftingALiftedRevocationSendsNothing: peers would take another lift for the end of a revocation that
// they have missed.
func TestLiftingALiftedRevocationSendsNothing(t *testing.T) {
	s := openStore(t, "")
	s.Settle([]gossip.Decision{{Kind: gossip.Revoke, Target: gossip.ClientID("dev"), By: "b", Counter: 2}}, nil, &Known{})
	must(t, s.Unrevoke("dev"))
	if sent := s.Snapshot().Pending; len(sent) > 0 {
		t.Errorf("lifting what is lifted sends %+v", sent)
	}
}

// It could outrank a drain that a peer has decided on since the first one.
func TestASecondUndrainIsNotSent(t *testing.T) {
	s := openStore(t, "")
	s.Settle([]gossip.Decision{{Kind: gossip.Drain, Target: "key", By: "b", Counter: 2}}, nil, &Known{})
	must(t, s.Drain("prod", "10.0.0.1:6443", false, "key"))
	if sent := s.Snapshot().Pending; len(sent) > 0 {
		t.Errorf("undraining what is undrained sends %+v", sent)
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
	second.Request = "another"
	s.Request(first)
	sent(1)
	first.ApprovedBy = "bob"
	must(t, s.Grant(first))
	sent(1)
	must(t, s.Grant(approved("ann")))
	sent(1)
	must(t, s.EndGrant(name.Key()))
	sent(1)
	s.Request(second)
	sent(2)
	s.Withdraw(name.Key())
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

func TestAGrantThatIsOverHereStaysOverWhileThePeersHaveIt(t *testing.T) {
	s, known := openStore(t, ""), []gossip.Decision{approved("ann")}
	s.Settle(known, nil, &Known{})
	s.MarkOver([]string{known[0].Request})
	if s.Settle(known, nil, &Known{}); list(s) != "" || len(s.Snapshot().Pending) > 0 {
		t.Errorf("granted: %q, to be sent: %+v", list(s), s.Snapshot().Pending)
	}
}
