package testdaemon

import (
	"net/http"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/proxy/hedge"
)

// HedgedPath is the path of an object whose reads may be hedged.
const HedgedPath = "/api/v1/namespaces/default/configmaps/one"

// Hedging edits a configuration so that every read is hedged after 20 ms.
func Hedging(cfg *config.Configuration) {
	cfg.Clusters[0].Hedge = hedge.Config{After: hedge.After(20 * time.Millisecond), Budget: 1}
}

// HangOne has the client's server delay its answer to reads of [HedgedPath] until release is called.
// The server still answers its probes, and the other servers give the same answer without delay.
func (r *Relay) HangOne(answer http.Handler) (hung int, release func()) {
	return r.HangOneAndAnswer(answer, answer)
}

// HangOneAndAnswer is [Relay.HangOne] with another answer of the other servers. They wait until the
// hung server has a read: on the real clock, a hedge could otherwise win before that read is sent.
func (r *Relay) HangOneAndAnswer(late, others http.Handler) (hung int, release func()) {
	arrived, released := make(chan struct{}), make(chan struct{})
	arrive := sync.OnceFunc(func() { close(arrived) })
	release = sync.OnceFunc(func() { close(released) })
	r.T.Cleanup(release)
	r.Handle("GET "+HedgedPath, fakeapi.Until(arrived, others))
	hung = r.Bound()
	r.Servers[hung].Handle("GET "+HedgedPath, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		arrive()
		fakeapi.Until(released, late).ServeHTTP(w, q)
	}))
	return hung, release
}
