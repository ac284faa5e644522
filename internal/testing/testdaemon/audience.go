package testdaemon

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// Audience is a group of identical watches through a daemon whose API servers have one history.
type Audience struct {
	*Relay
	History  *fakeapi.History
	replicas []*fakeapi.Replica
	Watches  []*json.Decoder
}

// NewAudience has the servers of r serve one history of [Pods].
func NewAudience(r *Relay) *Audience {
	a := &Audience{Relay: r, History: fakeapi.NewHistory(r.T)}
	for _, s := range r.Servers {
		a.replicas = append(a.replicas, a.History.Serve(s, Pods))
	}
	return a
}

// Join opens another watch.
func (a *Audience) Join(headers ...string) *http.Response {
	resp, body := a.Watch(a.T.Context(), Pods+"?watch=1&resourceVersion=100", headers...)
	a.Watches = append(a.Watches, json.NewDecoder(body))
	return resp
}

// Want waits until the API servers have upstream watches and sharing clients read from shared
// ones. It then fails the test unless a new event reaches every client.
func (a *Audience) Want(upstream, sharing int) {
	a.T.Helper()
	a.Await(fmt.Sprintf("%d watches, and %d clients of shared ones", upstream, sharing), func() bool {
		open := 0
		for _, p := range a.replicas {
			current, _ := p.Watchers()
			open += current
		}
		return open == upstream && a.Metric(`kuberelay_shared_watch_clients{cluster="test"}`) == sharing
	})
	a.WantEvent(a.History.Happen("ADDED", "a"))
}

// WantEvent fails the test unless every client reads this event next.
func (a *Audience) WantEvent(want fakeapi.PodEvent) {
	a.T.Helper()
	for i, events := range a.Watches {
		if got, err := fakeapi.ReadPodEvent(events); err != nil || got != want {
			a.T.Fatalf("watch %d: version %d, %v; want %d", i, got.Version, err, want.Version)
		}
	}
}
