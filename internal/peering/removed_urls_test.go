package peering

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/hosts"
)

func TestTheProxiesOfEveryListenerLearnOfEveryRemoval(t *testing.T) {
	urlOf := func(node string, listener int) string {
		return fmt.Sprintf("https://%s.example.org:%d", node, 8443+listener)
	}
	for name, c := range map[string]struct{ listeners, removed int }{
		"few listeners":                 {3, 1},
		"more URLs than a removal has":  {20, 1},
		"more URLs than a report lists": {10, 8},
	} {
		t.Run(name, func(t *testing.T) {
			a := newNetwork(t).host("a")
			services := map[string]string{}
			for listener := range c.listeners {
				services[fmt.Sprint(listener)] = urlOf("a", listener)
			}
			a.SetServices(services)
			var nodes []string
			for i := range c.removed {
				node := fmt.Sprint("bastion-", i)
				nodes = append(nodes, node)
				added := Added{Node: node, Name: node + ".example.org", Address: fmt.Sprint("127.0.0.", 10+i)}
				if _, err := a.remove(node, true, added); err != nil {
					t.Fatal(err)
				}
			}
			for listener := range c.listeners {
				urls := a.RemovedURLs(fmt.Sprint(listener))
				if len(urls) > hosts.Max || slices.Contains(urls, urlOf("a", listener)) {
					t.Fatalf("too much is reported as removed: %q", urls)
				}
				for _, node := range nodes {
					if want := urlOf(node, listener); !slices.Contains(urls, want) {
						t.Fatalf("%s is not reported as removed", want)
					}
				}
			}
		})
	}
}

func TestACompleteRemovalCoversNoOtherPort(t *testing.T) {
	a := newNetwork(t).host("a")
	a.SetServices(map[string]string{"people": "https://a.example.org:8443"})
	if _, err := a.remove("b", true, Added{Node: "b", Name: "b.example.org", Address: "127.0.0.9"}); err != nil {
		t.Fatal(err)
	}
	a.SetServices(map[string]string{"people": "https://a.example.org:9443"})
	if urls := a.RemovedURLs("people"); !slices.Equal(urls, []string{"https://b.example.org:8443"}) {
		t.Errorf("the removed URLs are %q", urls)
	}
}
