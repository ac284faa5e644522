package peering

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

func TestHostsOfAListener(t *testing.T) {
	m := &directory{name: "b"}
	m.live.Store(&livePeers{peers: []gossip.Peer{
		{Name: "a", Services: map[string]string{"people": "https://a", "robots": "https://a:1"}},
		{Name: "earlier-release"},
		{Name: "leaving", Leaving: true, Services: map[string]string{"people": "https://leaving"}},
		{Name: "plain", Services: map[string]string{"people": "http://plain"}},
	}})
	if diff := cmp.Diff([]hosts.Host{{Name: "a", URL: "https://a"}, {Name: "b", URL: "https://b"}}, m.Serving("people", "https://b").Hosts); diff != "" {
		t.Error(diff)
	}
	if got := new(Mesh).Serving("people", "https://b").URLs(); !cmp.Equal(got, []string{"https://b"}) {
		t.Errorf("without gossip: %v", got)
	}
}

func TestAStartingHostWaitsForDecisionsButNotForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		applied := false
		m, started := &decisions{decided: func() { applied = true }}, time.Now()
		if m.AwaitDecisions(t.Context()); applied || time.Since(started) != joinWait || !m.Uninformed(started) {
			t.Errorf("without a peer: waited %v, applied: %v, uninformed: %v", time.Since(started), applied, m.Uninformed(started))
		}
		if m.Uninformed(started.Add(-uninformedFor)) {
			t.Error("a host whose peers are gone stays uninformed")
		}
		time.AfterFunc(joinWait/2, func() { m.joined.Store(true) })
		if m.AwaitDecisions(t.Context()); !applied || m.Uninformed(started) {
			t.Errorf("with a peer: applied: %v, uninformed: %v", applied, m.Uninformed(started))
		}
	})
}
