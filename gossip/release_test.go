package gossip

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

// recording is testdata/v0.1.0.json. A node "old" of that release, with a peer, published
// facts and a revocation, and then received Sent without counting a message as malformed.
type recording struct {
	// Sent are the messages of [newerMessages].
	Sent [][]byte
	// Packets are the messages that old then had for its peer; State is all that it knew.
	Packets [][]byte
	State   []byte
	// Read is the state in which old took the node "new" to see the server.
	Read State
}

var (
	recordedServer   = UpstreamID("https://10.0.0.1:6443", nil)
	recordedServices = map[string]string{"people": "https://new.example.org:8443"}
)

// newerMessages returns a message of each kind that v0.1.0 does not know in full.
func newerMessages(t *testing.T) (messages [][]byte) {
	t.Helper()
	n := unstarted(t, named("new"), func(_ *Config, o *Options) { o.epoch = 1 })
	n.known.own.keyIDs = nil // the key is random
	n.Describe(NodeInfo{Version: "new", RelayAddress: "10.1.0.1:7947"})
	if err := n.Advertise(recordedServices); err != nil {
		t.Fatal(err)
	}
	if err := n.Observe(Observation{Upstream: recordedServer, State: StateReady, Via: "third"}); err != nil {
		t.Fatal(err)
	}
	for _, f := range n.known.replica.Facts("new") {
		messages = append(messages, wire.Encode(&wire.Message{Records: []*wire.Record{{Node: "new", Epoch: 1, Facts: []*wire.Fact{f}}}}))
	}
	return append(messages, n.known.own.report(usages(1, 3))...)
}

func recorded(t *testing.T) (r recording) {
	t.Helper()
	raw, err := os.ReadFile("testdata/v0.1.0.json")
	if err == nil {
		err = json.Unmarshal(raw, &r)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestSentMessagesMatchThoseThatAReleaseAccepted(t *testing.T) {
	r := recorded(t)
	decoded := func(all [][]byte) (messages []*wire.Message) {
		for _, raw := range all {
			m, err := wire.Decode(raw)
			if err != nil {
				t.Fatal(err)
			}
			messages = append(messages, m)
		}
		return messages
	}
	if diff := cmp.Diff(decoded(r.Sent), decoded(newerMessages(t)), protocmp.Transform()); diff != "" {
		t.Errorf("-recorded +now:\n%s", diff)
	}
	if r.Read != StateDown {
		t.Errorf("the release reads a relayed route as %q", r.Read)
	}
}

func TestFactsOfAReleaseAndThoseThatItPassedOnAreRead(t *testing.T) {
	r := recorded(t)
	for name, receive := range map[string]func(*delegate){
		"all facts": func(d *delegate) { d.MergeRemoteState(r.State, true) },
		"packets": func(d *delegate) {
			for _, raw := range r.Packets {
				d.NotifyMsg(raw)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := unstarted(t)
			d := n.endpoint.delegate
			d.NotifyJoin(&memberlist.Node{Name: "old"})
			d.NotifyJoin(&memberlist.Node{Name: "new"})
			receive(d)
			if p := n.peer("old"); p.Version != "6a4009f" || p.AdminAddress != "10.1.0.2:9801" || p.Services != nil || p.RelayAddress != "" {
				t.Errorf("old is %+v", p)
			}
			if p := n.peer("new"); !maps.Equal(p.Services, recordedServices) || p.RelayAddress != "10.1.0.1:7947" {
				t.Errorf("new is %+v", p)
			}
			want := []Observation{
				{Node: "new", Upstream: recordedServer, State: StateReady, Via: "third"},
				{Node: "old", Upstream: recordedServer, State: StateDegraded, Reason: "etcd", Breaker: "closed", Since: time.UnixMilli(1e12)},
			}
			if diff := cmp.Diff(want, n.Observations(recordedServer)); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
			if !slices.ContainsFunc(n.Export(), func(i Decision) bool {
				return i.Kind == Revoke && i.Target == ClientID("alice") && i.On && i.By == "old"
			}) {
				t.Errorf("decisions: %+v", n.Export())
			}
		})
	}
}
