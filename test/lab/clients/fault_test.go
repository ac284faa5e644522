package clients

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// kill kills the API server that serves the client: the one with most of its
// streams or, if there are none, the one that has answered most of its requests.
// The server that was killed before is restarted first.
func (r *relay) kill() {
	r.t.Helper()
	answered := r.awaitAnswers()
	revive(r.t)
	streams := r.awaitReady()
	victim, other := upstreams[0], upstreams[1]
	if streams[other] > streams[victim] || streams[other] == streams[victim] && answered[other] > answered[victim] {
		victim = other
	}
	r.answers() // forget those from before the kill
	check(r.t, victim.Kill())
	r.killed = victim
	r.t.Logf("killed %s, which had %d of the client's streams and had answered it %d times", victim.Address(), streams[victim], answered[victim])
}

// checkFailover fails unless an API server was killed, and another one has
// served the client since.
func (r *relay) checkFailover() {
	r.t.Helper()
	if r.killed == nil || r.killed.State() != lab.Dead {
		r.t.Fatal("this test shows nothing: no API server was killed")
	}
	r.awaitAnswers()
}

// awaitAnswers waits until a living API server has answered the client since the
// latest kill, and returns how often each has.
func (r *relay) awaitAnswers() (answered map[*lab.Server]int) {
	r.t.Helper()
	eventually(r.t, func() error {
		answered = r.answers()
		if delete(answered, r.killed); len(answered) == 0 {
			return fmt.Errorf("no living API server has a request of the user %s in its audit log", r.user)
		}
		return nil
	})
	return answered
}

// answers counts the client's new events in each API server's own audit log.
// Only those with the right identity count.
func (r *relay) answers() map[*lab.Server]int {
	r.t.Helper()
	events, err := r.audit.Next()
	check(r.t, err)
	counts := map[*lab.Server]int{}
	for _, e := range events {
		if e.ImpersonatedUser != nil {
			e.User = *e.ImpersonatedUser
		}
		for _, s := range upstreams {
			if e.File == s.AuditLogFile() && e.User.Username == r.user && !strings.HasPrefix(e.UserAgent, "kuberelay") {
				counts[s]++
			}
		}
	}
	return counts
}

// revive restarts the API servers that were killed.
func revive(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	for _, s := range upstreams {
		if s.State() == lab.Dead {
			check(t, s.Start(ctx))
		}
	}
}

// awaitReady waits until all upstreams are READY, and returns how many streams
// each has.
func (r *relay) awaitReady() (streams map[*lab.Server]int) {
	r.t.Helper()
	eventually(r.t, func() error {
		if streams = r.streams(); len(streams) < len(upstreams) {
			return fmt.Errorf("%d of %d API servers are READY", len(streams), len(upstreams))
		}
		return nil
	})
	return streams
}

// streaming returns nil if the client has a stream open.
func (r *relay) streaming() error {
	for _, n := range r.streams() {
		if n > 0 {
			return nil
		}
	}
	return errors.New("no stream is open")
}

// streams returns the number of streams at each upstream that is READY.
func (r *relay) streams() map[*lab.Server]int {
	r.t.Helper()
	var status struct {
		Clusters []struct {
			Upstreams []struct {
				ID, State string
				Streams   int
			}
		}
	}
	check(r.t, getJSON("http://"+r.admin+"/api/v1/status", &status))
	streams := map[*lab.Server]int{}
	for _, c := range status.Clusters {
		for _, u := range c.Upstreams {
			for _, s := range upstreams {
				if u.ID == s.Address() && u.State == "READY" {
					streams[s] = u.Streams
				}
			}
		}
	}
	return streams
}

func getJSON(url string, into any) error {
	resp, err := (&http.Client{Timeout: waitLimit}).Get(url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", url, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(into)
}
