//go:build slow && !race

package sim

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// eventInterval is the time between two events at a [timingOutServer].
const eventInterval = 20 * time.Second

// timingOutServer is a stage's API server that ends each watch after its own timeout, and when it restarts.
type timingOutServer struct {
	*apiServer
	others   http.Handler // serves everything but watches
	timeouts *atomic.Int64
	watches  atomic.Int64 // that are open
	stop     context.CancelFunc
}

func (s *timingOutServer) listen() {
	running, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.host = s.net.listen(s.name, s.host.address.IP.String(), s.host.address.Port)
	config := authority().server()
	config.NextProtos = []string{"h2", "http/1.1"}
	listener := tls.NewListener(s.host, config)
	server := &http.Server{ErrorLog: log.New(io.Discard, "", 0), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == collection && r.URL.Query().Has("watch") {
			s.watch(running, w, r)
		} else {
			s.others.ServeHTTP(w, r)
		}
	})}
	s.http = server
	s.work.Go(func() { _ = server.Serve(listener) })
}

// watch sends the event with the resource version n after n intervals.
func (s *timingOutServer) watch(running context.Context, w http.ResponseWriter, r *http.Request) {
	s.watches.Add(1)
	defer s.watches.Add(-1)
	w.Header().Set("Content-Type", "application/json")
	after, _ := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	timeout := time.After(31*time.Minute + time.Duration(s.n)*7*time.Minute)
	for n := after + 1; http.NewResponseController(w).Flush() == nil; n++ {
		select {
		case <-time.After(time.Duration(n)*eventInterval - s.now()):
			writeEvent(w, "MODIFIED", configMapJSON(0, n, ""))
		case <-timeout:
			s.timeouts.Add(1)
			return
		case <-running.Done():
			return
		case <-r.Context().Done():
			return
		}
	}
}

// restart ends the watches cleanly, as a planned restart does, and is away for half a minute.
func (s *timingOutServer) restart() {
	s.stop()
	_ = s.http.Shutdown(context.Background())
	time.Sleep(30 * time.Second)
	s.listen()
}

// docs/streams.md: "A watch has no age limit".
func TestPromisedAWatchHasNoAgeLimit(t *testing.T) {
	duration := time.Duration(testenv.Size(50, 180)) * time.Minute
	for name, c := range map[string]struct {
		hosts, clients int
		shared         bool
	}{
		"alone":         {clients: 1},
		"shared":        {clients: 3, shared: true},
		"through hosts": {hosts: 2, clients: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var servers []*timingOutServer
			var timeouts atomic.Int64
			plan := stagePlan{servers: 2, hosts: c.hosts, proxy: true, before: func(s *stage) {
				synctest.Wait() // until the replaced servers accept connections
				for _, replaced := range s.servers {
					server := &timingOutServer{apiServer: replaced, others: replaced.http.Handler, timeouts: &timeouts}
					_ = replaced.http.Close()
					server.listen()
					servers = append(servers, server)
				}
			}}
			onStage(t, plan, func(s *stage) {
				var versions []*atomic.Int64
				for range c.clients {
					versions = append(versions, s.followEveryEvent())
				}
				interrupted := 0
				for end := s.now() + duration; s.now() < end; {
					time.Sleep(50 * time.Minute) // longer than each server's timeout
					if lost := s.logs.FilterMessageSnippet("watches and followed logs").Len(); interrupted == 0 && lost > 0 {
						s.t.Errorf("renewals are logged as lost streams %d times", lost)
					}
					if open := servers[0].watches.Load() + servers[1].watches.Load(); open != 1 {
						s.t.Errorf("the servers have %d watches, want 1", open)
					}
					for _, server := range servers {
						interrupted += int(server.watches.Load())
						server.restart()
						time.Sleep(3 * time.Minute)
					}
				}
				for _, version := range versions {
					if behind := int64(s.now()/eventInterval) - version.Load(); behind > 1 {
						s.t.Errorf("after %v, a watch lacks the last %d events", s.now(), behind)
					}
				}
				// A shared watch is replaced before the server's timeout.
				if interrupted == 0 || timeouts.Load() == 0 && !c.shared {
					s.t.Errorf("this test shows too little: %d restarts and %d timeouts have ended a watch", interrupted, timeouts.Load())
				}
				s.t.Logf("%v, with %d restarts and %d timeouts", s.now().Round(time.Minute), interrupted, timeouts.Load())
			})
		})
	}
}

// followEveryEvent opens a watch that must deliver each event once, and returns its latest resource version.
func (s *stage) followEveryEvent() *atomic.Int64 {
	resp, err := s.send(stageWatch)
	if err != nil || resp.StatusCode != http.StatusOK {
		s.t.Fatalf("the watch: %v, %v", resp, err)
	}
	context.AfterFunc(s.ctx, func() { resp.Body.Close() })
	version := new(atomic.Int64)
	version.Store(1)
	s.opened.Go(func() {
		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			var event struct{ Object numberedObject }
			err := json.Unmarshal(lines.Bytes(), &event)
			if want := version.Add(1); err != nil || int64(event.Object.Metadata.ResourceVersion) != want {
				s.t.Errorf("the watch has %s, want the resource version %d", lines.Bytes(), want)
				return
			}
		}
	})
	return version
}
