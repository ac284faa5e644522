package peering

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
)

func (h *host) remove(name string, on bool, added ...Added) (admin.HostRemoval, error) {
	h.deciding.Lock()
	defer h.deciding.Unlock()
	defer h.Follow()
	return h.Remove(name, on, added)
}

func TestARemovedHostIsNeitherListedNorAwaited(t *testing.T) {
	n := newNetwork(t)
	a := n.host("a")
	if _, err := a.remove("a", true); !strings.Contains(fmt.Sprint(err), "the only host") {
		t.Errorf("removing the only host: %v", err)
	}
	b := n.host("b")
	b.SetServices(map[string]string{"people": "https://b.example.org"})
	listed := func() bool { return len(a.Serving("people", "").Hosts) == 1 }
	a.await("b in the state", func() bool { return listed() && len(a.store.Snapshot().Peers) == 1 })
	for name, want := range map[string]string{"c": `there is no host "c"; there are a, b`, "127.0.0.1": "use one of the names a, b"} {
		if _, err := a.remove(name, true); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", name, err, want)
		}
	}

	for range 2 { // the command can be repeated
		if done, err := a.remove("B.example.org", true); err != nil || done.Name != "b" || !done.Running || done.By != "a" {
			t.Fatalf("%+v, %v", done, err)
		}
	}
	b.await("its own removal", func() bool { return b.IsRemoved() })
	a.await("b's removal", func() bool { return !listed() && len(a.store.Snapshot().Peers) == 0 })
	if got := a.Hosts(t.Context(), gossip.Remove, gossip.HostID("b"), decision.Effect{}); len(got.Applied) != 1 || len(got.Silent) != 0 {
		t.Errorf("a waits for %+v", got)
	}
	for _, h := range []*host{a, b} {
		if urls := h.RemovedURLs("people"); !slices.Equal(urls, []string{"https://b.example.org"}) || h.peer("b").State != admin.PeerRemoved || len(h.Status().RemovedHosts) != 1 {
			t.Errorf("%s reports %q as removed; status %+v", h.Name(), urls, h.Status())
		}
	}
	a.SetServices(map[string]string{"people": "https://b.example.org"})
	if urls := a.RemovedURLs("people"); urls == nil || len(urls) > 0 {
		t.Errorf("after a has taken the URL over: %q", urls)
	}

	for _, unchanged := range []bool{false, true} {
		if done, err := a.remove("b", false); err != nil || done.Unchanged != unchanged {
			t.Errorf("undo: %+v, %v", done, err)
		}
	}
	a.await("b's return", func() bool { return listed() && !b.IsRemoved() })
	if _, err := new(Mesh).Remove("b", true, nil); err == nil || new(Mesh).RemovedURLs("people") != nil {
		t.Errorf("without gossip: %v", err)
	}
}

func TestAHostThatHasNeverJoinedIsRemovedByItsName(t *testing.T) {
	n := newNetwork(t)
	a := n.host("a")
	a.SetServices(map[string]string{"people": "https://a.example.org:8443", "robots": "https://a.example.org"})
	added := Added{Node: "b", Name: "b.example.org", Address: "127.0.0.9"}
	for _, name := range []string{"127.0.0.9", "b"} {
		if done, err := a.remove(name, true, added); err != nil || done.Name != "b" || done.Running {
			t.Fatalf("%s: %+v, %v", name, done, err)
		}
	}
	if urls := a.RemovedURLs("robots"); !slices.Equal(urls, []string{"https://b.example.org", "https://b.example.org:8443"}) {
		t.Errorf("the removed URLs are %q", urls)
	}
	b := n.host("b") // somebody has installed its bundle after all
	b.await("its own removal", func() bool { return b.IsRemoved() })
}

func TestAnAddressDoesNotRemoveARunningHostOfAnotherName(t *testing.T) {
	n := newNetwork(t)
	a, b, c := n.host("a"), n.host("b"), n.host("2001-db8--3")
	a.SetServices(map[string]string{"people": "https://192.0.2.1"})
	b.SetServices(map[string]string{"people": "https://192.0.2.2"})
	c.SetServices(map[string]string{"people": "https://[2001:db8::3]"})
	a.await("the peers' URLs", func() bool { return len(a.Serving("people", "").Hosts) == 2 })
	for address, name := range map[string]string{"192.0.2.1": "a", "192.0.2.2": "b", "https://192.0.2.2": "b"} {
		if _, err := a.remove(address, true); !strings.Contains(fmt.Sprint(err), "the running host "+name) || len(a.removed()) > 0 {
			t.Errorf("%s: %v; removed: %+v", address, err, a.removed())
		}
	}
	if done, err := a.remove("2001:db8::3", true); err != nil || done.Name != c.Name() {
		t.Errorf("a host that is named by its address: %+v, %v", done, err)
	}
}

func TestARemovedHostCannotRemoveTheLastOne(t *testing.T) {
	n := newNetwork(t)
	a := n.host("a")
	added := Added{Node: "b", Name: "b", Address: "192.0.2.9"}
	if _, err := a.remove("a", true, added); err != nil {
		t.Fatal(err)
	}
	if _, err := a.remove("b", true, added); !strings.Contains(fmt.Sprint(err), "b is the only host") {
		t.Errorf("removing the last host: %v", err)
	}
}
