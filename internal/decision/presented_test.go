package decision

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/gossip"
)

func TestEvidenceAndNoticesSurviveARestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	s := openStore(t, path)
	ann := []string{"dev/ann", "dev/ann"} // two grants
	presents := func(names ...string) func(string) []string { return func(string) []string { return names } }
	s.Remember(ann, presents("certificate:1"))
	s.KeepNotices(json.RawMessage(`[]`))
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	s = openStore(t, path)
	s.Remember(ann, presents("uid:1"))
	if got, want := s.Snapshot(), []Presented{{"dev/ann", "certificate:1"}, {"dev/ann", "uid:1"}}; !slices.Equal(got.Presented, want) || string(got.Notices) != "[]" {
		t.Errorf("presented %v, want %v; notices %s", got.Presented, want, got.Notices)
	}
	for i := range 2 * maxPresented {
		s.Remember(ann, presents(fmt.Sprint("certificate:", i)))
	}
	if got := len(s.Snapshot().Presented); got != maxPresented {
		t.Errorf("%d names are kept, want %d", got, maxPresented)
	}
	if s.Remember(nil, presents("uid:1")); len(s.Snapshot().Presented) > 0 {
		t.Errorf("without a grant, %v is kept", s.Snapshot().Presented)
	}
}

func TestAWithdrawnGrantIsNotSent(t *testing.T) {
	s, name := openStore(t, ""), GrantName{"dev/ann", "prod", "all"}
	s.Request(asked(name.Client))
	if len(s.Snapshot().Pending) != 1 {
		t.Fatal("the request is not there")
	}
	if s.Withdraw(name.Key()); len(s.Snapshot().Pending) > 0 {
		t.Errorf("%+v is left", s.Snapshot().Pending)
	}
}

func TestTargetsOfDecisions(t *testing.T) {
	k := Known{Upstreams: map[string][]Upstream{"a": {{"prod", "x"}}}, Clients: map[string]string{gossip.ClientID("bob"): "bob"}}
	var got []Target
	for _, i := range []gossip.Decision{
		{Kind: gossip.Drain, Target: "a"},
		{Kind: gossip.Drain, Target: "unknown"},
		{Kind: gossip.Revoke, Target: gossip.ClientID("bob")},
		{Kind: gossip.Revoke, Target: gossip.ClientID("unknown")},
		{Kind: gossip.Revoke, Target: gossip.ClientID("dev/ann"), Name: "dev/ann"},
	} {
		got = append(got, k.Targets(i)...)
	}
	want := []Target{Change{Cluster: "prod", Upstream: "x"}.Target(), Change{Client: "bob"}.Target(), {Client: "dev/ann"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
