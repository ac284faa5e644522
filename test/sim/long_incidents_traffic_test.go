//go:build slow && !race

package sim

import (
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// lightTraffic is that of clients which are idle most of the time.
type lightTraffic struct {
	*stage
	failed, endedStreams atomic.Int64
}

// startLightTraffic starts all clients. A proxy's client reads and writes once a minute, and so lets it enter
// idle mode. A host's clients read every 10 s, write every 5 minutes, and keep a watch open.
func (s *stage) startLightTraffic() *lightTraffic {
	l := &lightTraffic{stage: s}
	if s.plan.proxy {
		l.repeat(0, time.Minute, func() {
			l.read("")
			l.write("")
		})
		return l
	}
	for n := range s.Clients {
		token := tokenOf(clientName(n))
		l.repeat(time.Duration(n)*800*time.Millisecond, 10*time.Second, func() { l.read(token) })
		l.repeat(time.Duration(n)*25*time.Second, 5*time.Minute, func() { l.write(token) })
		l.repeat(10*time.Second, time.Second, func() { l.watch(token) })
	}
	return l
}

// repeat calls f after a delay, and then at an interval until the test ends.
func (l *lightTraffic) repeat(delay, interval time.Duration, f func()) {
	l.opened.Go(func() {
		time.Sleep(delay)
		tick := time.Tick(interval)
		for l.ctx.Err() == nil {
			f()
			select {
			case <-tick:
			case <-l.ctx.Done():
			}
		}
	})
}

func (l *lightTraffic) try(token, verb, path string) bool {
	c := incident.Client{HTTP: l.http, URL: l.front.url(), Token: token, Verb: verb, Path: path}
	ok := c.Try(l.ctx)
	if !ok {
		l.failed.Add(1)
	}
	return ok
}

func (l *lightTraffic) read(token string) {
	l.try(token, "get", "/api/v1/namespaces/default/secrets")
	l.try(token, "get", incident.NewSecrets)
	l.try(token, "get", collection)
}

// write tries a second time after an error, as a person would.
func (l *lightTraffic) write(token string) {
	if !l.try(token, "create", collection) {
		time.Sleep(2 * time.Second)
		l.try(token, "create", collection)
	}
}

func (l *lightTraffic) watch(token string) {
	defer l.endedStreams.Add(1)
	r, _ := http.NewRequestWithContext(l.ctx, http.MethodGet, l.front.url()+stageWatch.target+"&labelSelector=none", http.NoBody)
	r.Header.Set("Authorization", "Bearer "+token)
	resp, err := l.http.Do(r)
	if err != nil {
		return
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
}
