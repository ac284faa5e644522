package grant

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// offering lets the clients dev and ann request all at prod.
func offering(maxFor time.Duration, approvals int) offers {
	all := []terms{{"prod", "all", config.OnRequest{MaxFor: maxFor, Approvals: approvals}}}
	return offers{"dev": all, "ann": all}
}

func asked(client string) Grant {
	return Grant{
		ID: "id-" + client[max(0, len(client)-8):], Client: client, Cluster: "prod", Policy: "all", State: Pending, Reason: "why",
		Wanted: time.Hour, Until: time.Now().Add(24 * time.Hour),
	}
}

// list describes grants: CLIENT, with a question mark while it waits.
func list(all []Grant) string {
	var names []string
	for _, g := range all {
		name := g.Client
		if g.State == Pending {
			name += "?"
		}
		names = append(names, name)
	}
	return strings.Join(names, " ")
}

func at(d time.Duration) moment { return moment{time.Now().Round(0).Add(d), d} }

func TestAGrantFromItsRequestToItsEnd(t *testing.T) {
	s, configured := openStore(t, ""), offering(4*time.Hour, 2)
	var l ledger
	want := func(after time.Duration, want string) (all []Grant) {
		t.Helper()
		if all = l.grants(s.Snapshot(), configured, at(after)); list(all) != want {
			t.Errorf("after %v: %q, want %q", after, list(all), want)
		}
		return all
	}
	must(t, s.Grant(asked("dev/ann").decision()))
	first := want(0, "dev/ann?")[0].approve("bob", 2, time.Now())
	must(t, s.Grant(first.decision()))
	second := want(0, "dev/ann?")[0]
	if !slices.Equal(second.ApprovedBy, []string{"bob"}) || second.ID != first.ID || second.Reason != "why" {
		t.Errorf("with one approval: %+v", second)
	}
	must(t, s.Grant(second.approve("eve", 2, time.Now()).decision()))
	want(0, "dev/ann")
	want(59*time.Minute, "dev/ann")
	want(time.Hour, "")
	if got := list(new(ledger).grants(s.Snapshot(), offering(4*time.Hour, 3), at(0))); got != "" {
		t.Errorf("where three approvals are needed: %q", got)
	}
	if got := list(new(ledger).grants(s.Snapshot(), offering(time.Minute, 2), at(0))); got != "" {
		t.Errorf("where it can be had for a minute: %q", got)
	}
	if got := list(new(ledger).grants(s.Snapshot(), nil, at(0))); got != "" {
		t.Errorf("where it is not configured: %q", got)
	}
	must(t, s.EndGrant(asked("dev/ann").Key()))
	if got := list(new(ledger).grants(s.Snapshot(), configured, at(0))); got != "" {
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
			must(t, s.Grant(asked("ann").approve("bob", 1, time.Now()).decision()))
			began := s.Snapshot().Pending[0].At
			var l ledger
			var got []string
			for _, look := range c.looks {
				all := l.grants(s.Snapshot(), offering(4*time.Hour, 1), moment{began.Add(look.wall), look.up})
				got = append(got, map[bool]string{true: "yes", false: "no"}[len(all) > 0])
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s, want %s", strings.Join(got, " "), c.want)
			}
		})
	}
}

// TestForgedGrantsAreRefused: a decision has to name exactly whom and what it is about.
func TestForgedGrantsAreRefused(t *testing.T) {
	now := time.Now()
	good := gossip.Decision{
		Kind: gossip.Grant, Target: gossip.GrantID("dev/ann", "prod", "all"), Name: "dev/ann", On: true,
		Request: "1", At: now, Until: now.Add(time.Hour), ApprovedBy: "bob", By: "b", Counter: 1,
	}
	for name, c := range map[string]struct {
		edit func(*gossip.Decision)
		want string
	}{
		"a proper one":        {func(*gossip.Decision) {}, "dev/ann"},
		"for somebody else":   {func(i *gossip.Decision) { i.Name = "dev/eve" }, ""},
		"for another grant":   {func(i *gossip.Decision) { i.Target = gossip.GrantID("dev/ann", "prod", "other") }, ""},
		"without an end":      {func(i *gossip.Decision) { i.Until = time.Time{} }, ""},
		"without a request":   {func(i *gossip.Decision) { i.Request = "" }, ""},
		"for a negative time": {func(i *gossip.Decision) { i.Wanted = -time.Hour }, ""},
		"without approval":    {func(i *gossip.Decision) { i.ApprovedBy = "" }, ""},
		"for a year":          {func(i *gossip.Decision) { i.Until = now.Add(365 * 24 * time.Hour) }, ""},
		"as of next year":     {func(i *gossip.Decision) { i.At = now.Add(300 * 24 * time.Hour); i.Until = i.At.Add(time.Hour) }, ""},
		"a NUL in its names": {func(i *gossip.Decision) {
			i.Name = "dev/ann\x00prod"
			i.Target = gossip.GrantID("dev/ann", "prod\x00prod", "all")
		}, ""},
	} {
		forged := good
		c.edit(&forged)
		if got := list(new(ledger).grants(decision.State{Mesh: []gossip.Decision{forged}}, offering(4*time.Hour, 1), moment{wall: now})); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestSteps(t *testing.T) {
	waits, other := asked("ann"), asked("ben")
	has := waits.approve("bob", 1, time.Now())
	half := waits.approve("bob", 2, time.Now())
	for name, c := range map[string]struct {
		before, after []Grant
		want          string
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
		for _, s := range steps(c.before, c.after) {
			got = append(got, fmt.Sprintf("%s %s", s.State, s.Client))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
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
			s, configured := openStore(t, path), offering(4*time.Hour, 1)
			must(t, s.Grant(asked("ann").approve("bob", 1, time.Now()).decision()))
			if c.by != "" {
				known := slices.Clone(s.Snapshot().Pending)
				known[0].By = c.by
				s.Settle(known, nil, &decision.Known{})
			}
			var l ledger
			if got := list(l.grants(s.Snapshot(), configured, at(0))); got != "ann" || len(l.over) > 0 {
				t.Fatalf("at first: %q, over: %v", got, l.over)
			}
			if got := list(l.grants(s.Snapshot(), configured, moment{time.Now().Add(c.wall), c.end})); got != "" || list(l.over) != "ann" {
				t.Fatalf("later: %q, over: %v", got, l.over)
			}
			if send := l.dropExpired(s, "a"); send != c.send {
				t.Errorf("the others have to learn of it: %v", send)
			}
			must(t, s.Flush())
			again := openStore(t, path)
			if got := list(new(ledger).grants(again.Snapshot(), configured, at(0))); got != "" {
				t.Errorf("after a restart: %q", got)
			}
			again.Settle(again.Snapshot().Mesh, again.Snapshot().Pending, &decision.Known{})
			if got := list(new(ledger).grants(again.Snapshot(), configured, at(0))); got != "" {
				t.Errorf("after news of the peers: %q", got)
			}
			again.Settle(nil, nil, &decision.Known{})
			if over := again.Snapshot().Over; len(over) > 0 {
				t.Errorf("remembered although nobody has it: %v", over)
			}
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openStore(t *testing.T, path string) *decision.Store {
	t.Helper()
	s, err := decision.Open(path, zap.NewNop(), stall.Subject{})
	must(t, err)
	return s
}
