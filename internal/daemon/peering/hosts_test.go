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
	m := &Mesh{name: "b"}
	m.live.Store(&livePeers{peers: []gossip.Peer{
		{Name: "a", Services: map[string]string{"people": "https://a", "robots": "https://a:1"}},
		{Name: "earlier-release"},
		{Name: "leaving", Leaving: true, Services: map[string]string{"people": "https://leaving"}},
		{Name: "plain", Services: map[string]string{"people": "http://plain"}},
	}})
	if diff := cmp.Diff([]hosts.Host{{Name: "a", URL: "https://a"}, {Name: "b", URL: "https://b"}}, Hosts(m, "people", "https://b").Hosts); diff != "" {
		t.Error(diff)
	}
	if got := Hosts(nil, "people", "https://b").URLs(); !cmp.Equal(got, []string{"https://b"}) {
		t.Errorf("without gossip: %v", got)
	}
}

func TestAStartingHostWaitsForDecisionsButNotForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		applied := false
		m, started := &Mesh{options: Options{Decided: func() { applied = true }}}, time.Now()
		if AwaitDecisions(t.Context(), m); applied || time.Since(started) != joinWait || !Uninformed(m, started) {
			t.Errorf("without a peer: waited %v, applied: %v, uninformed: %v", time.Since(started), applied, Uninformed(m, started))
		}
		if Uninformed(m, started.Add(-uninformedFor)) {
			t.Error("a host whose peers are gone stays uninformed")
		}
		time.AfterFunc(joinWait/2, func() { m.joined.Store(true) })
		if AwaitDecisions(t.Context(), m); !applied || Uninformed(m, started) {
			t.Errorf("with a peer: applied: %v, uninformed: %v", applied, Uninformed(m, started))
		}
	})
}
