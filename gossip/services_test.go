package gossip

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

func TestServicesAndTheRelayAddressReachPeersAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		wantAdvertised(t, 3, map[string]string{"one": "https://a:1", "two": "https://[::1]:2"}, map[string]string{"one": "https://b"}, nil)
	})
}

// These services fill many packets, each of which goes to a random peer. With a second peer, about one
// run in a hundred leaves a service to the next exchange of all facts.
func TestTheMostServicesReachAPeerAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		many := map[string]string{}
		for i := range wire.MaxServices {
			many[fmt.Sprintf("%0128d", i)] = "https://" + strings.Repeat("h", wire.MaxURL-8)
		}
		a := wantAdvertised(t, 2, map[string]string{"one": "https://b"}, many, nil)
		many["z"] = "https://z"
		if err := a.Advertise(many); err == nil || !strings.Contains(err.Error(), `"z": at most 128`) {
			t.Errorf("one service too many: %v", err)
		}
	})
}

// wantAdvertised starts a mesh, and returns its first node, which has advertised each set of services in
// turn. The last node must learn of each without an exchange of all facts.
func wantAdvertised(t *testing.T, size int, sets ...map[string]string) *node {
	t.Helper()
	nodes := startMesh(t, size, func(_ *Config, o *Options) { o.Profile.PushPullInterval = time.Hour })
	first, last := nodes[0], nodes[size-1]
	for i, services := range sets {
		relay := fmt.Sprintf("10.0.0.1:%d", i+1)
		first.Describe(NodeInfo{RelayAddress: relay})
		if err := first.Advertise(services); err != nil {
			t.Fatal(err)
		}
		within(t, 10*time.Second, "the hook has the services", func() bool {
			told := slices.DeleteFunc(last.gotPeers(), func(p Peer) bool { return p.Name != first.name })
			return len(told) > 0 && maps.Equal(told[len(told)-1].Services, services) && told[len(told)-1].RelayAddress == relay
		})
	}
	return first
}

func TestInvalidAddressesAreNeitherSentNorAccepted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		a, b := nodes[0], nodes[1]
		bad := []string{"http://h", "https://u:p@h", "https://h?q", "https://h\x1b[2J", "https://", "https://ħ", "https://" + strings.Repeat("h", wire.MaxURL)}
		facts := []*wire.Fact{
			{Kind: wire.Fact_NODE_INFO, Seq: 1 << 40, Body: wire.Body(&wire.NodeInfo{Version: "forged", RelayAddress: "h\n:1"})},
			{Kind: wire.Fact_OBSERVATION, Seq: 1, Upstream: []byte("upstream"), Body: wire.Body(&wire.Observation{State: wire.Observation_DOWN, Via: "<b>", ViaState: wire.Observation_READY})},
		}
		for i, url := range bad {
			if a.Advertise(map[string]string{"l": url}) == nil {
				t.Errorf("%q is advertised", url)
			}
			facts = append(facts, &wire.Fact{Kind: wire.Fact_SERVICE, Seq: 1, Upstream: []byte{byte(i)}, Body: wire.Body(&wire.Service{Listener: "l", Url: url})})
		}
		b.endpoint.delegate.MergeRemoteState(wire.Encode(&wire.Message{Records: []*wire.Record{{Node: a.name, Epoch: 1 << 60, Facts: facts}}}), false)
		if p := b.peer(a.name); p.Version != "forged" || p.Services != nil || p.RelayAddress != "" {
			t.Errorf("the peer is %+v", p)
		}
		if seen := b.Observations(fmt.Sprintf("%x", "upstream")); len(seen) != 1 || seen[0].Via != "" || seen[0].State != StateDown {
			t.Errorf("the peer sees %+v", seen)
		}
		if got := b.metric("ignored_total", ignoredMalformed); got != float64(len(bad)) {
			t.Errorf("%v counted as malformed, want %d", got, len(bad))
		}
		if a.Observe(Observation{Upstream: ClientID("x"), State: StateReady, Via: "<b>"}) == nil {
			t.Error("a route through an invalid name is published")
		}
	})
}

// Every node refuses a whole message if one body in it is too long.
func TestTheLongestNodeInfoIsAccepted(t *testing.T) {
	long := strings.Repeat("x", 1000)
	own := publisher{keyIDs: slices.Repeat([]string{"01234567"}, wire.MaxKeys), leaving: true, nodeInfo: NodeInfo{
		Version: long, ConfigHash: long, AdminAddress: long, RelayAddress: long[:wire.MaxRelayAddress-2] + ":1",
		Started: time.UnixMilli(math.MaxInt64), Load: Load{math.MaxUint64, math.MaxUint64},
	}}
	f := &wire.Fact{Kind: wire.Fact_NODE_INFO, Seq: 1, Body: own.self()}
	_, err := wire.Decode(wire.Encode(&wire.Message{Records: []*wire.Record{{Node: "a", Epoch: 1, Facts: []*wire.Fact{f}}}}))
	if p, _ := f.NodeInfo(); err != nil || len(p.GetRelayAddress()) != wire.MaxRelayAddress {
		t.Errorf("%d bytes with the relay at %q: %v", len(f.GetBody()), p.GetRelayAddress(), err)
	}
}

func TestARelayedRouteIsNoAdviceThatTheServerIsUp(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3)
		a, b, c := nodes[0], nodes[1], nodes[2]
		server := UpstreamID("https://server", nil)
		if err := a.Observe(Observation{Upstream: server, State: StateReady, Via: b.name}); err != nil {
			t.Fatal(err)
		}
		within(t, time.Second, "the route is known", func() bool { return len(c.Observations(server)) == 1 })
		if o := c.Observations(server)[0]; o.State != StateReady || o.Via != b.name || o.Direct() != StateDown {
			t.Errorf("observed %+v", o)
		}
		if majority, _ := c.Majority(server); majority != StateDown {
			t.Errorf("the majority is %q", majority)
		}
		b.see(server, StateReady)
		c.see(server, StateReady)
		within(t, time.Second, "a is isolated", func() bool { return len(a.Isolated()) == 1 })
	})
}
