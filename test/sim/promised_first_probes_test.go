//go:build slow

package sim

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/config"
)

// refuseCredentials makes a server respond with 401 to every credential, before the daemons start.
func refuseCredentials(server *apiServer) {
	synctest.Wait()
	usual := server.http.Handler
	server.http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "" {
			usual.ServeHTTP(w, r)
			return
		}
		reply(w, http.StatusUnauthorized, status("Unauthorized", http.StatusUnauthorized, ""))
	})
}

// restartProxy replaces the proxy with one that has probed nothing yet.
func (s *stage) restartProxy() {
	s.front.stop(false)
	s.start(s.front, s.proxyConfiguration)
}

// docs/failover.md: after a 401, a new process tries the other API servers.
func TestPromisedANewProxyLeavesTheOneServerThatRefusesItsCredential(t *testing.T) {
	t.Parallel()
	before := func(s *stage) {
		refuseCredentials(s.servers[0])
		s.net.distance = func(l *link) time.Duration {
			if l.host.name == s.servers[1].name {
				return 20 * time.Millisecond
			}
			return 0
		}
	}
	onStage(t, stagePlan{servers: 2, proxy: true, before: before}, func(s *stage) {
		for _, q := range []stageRequest{stageList, stageWrite} {
			s.restartProxy()
			if a := s.ask(q); !strings.HasPrefix(a.way(), s.servers[1].name) {
				s.t.Errorf("%s got %d from %q", q.name, a.code, a.way())
			}
		}
	})
}

func TestPromisedASilentServerHardlyDelaysA401(t *testing.T) {
	t.Parallel()
	before := func(s *stage) {
		refuseCredentials(s.servers[0])
		s.net.freeze(s.servers[1].host, true)
	}
	onStage(t, stagePlan{servers: 2, proxy: true, before: before}, func(s *stage) {
		s.restartProxy()
		s.expect(stageList, http.StatusUnauthorized, 500*time.Millisecond+stageTravel)
		s.expect(stageList, http.StatusUnauthorized, stageTravel)
		s.net.freeze(s.servers[1].host, false)
	})
}

// docs/hosts.md: an exec session of an idle proxy does not begin at a drained host.
func TestPromisedAnIdleProxyBeginsNoSessionAtADrainedHost(t *testing.T) {
	onRegions(t, func(s *regionStage) {
		away := region{toUser: 30 * time.Millisecond}
		s.place(away, away)
		time.Sleep(90 * time.Second)
		s.used.stop(false)
		s.put("drained.json", `{"version":1,"hostDrained":"2000-01-01T00:00:00Z"}`)
		s.start(s.used, func() (*config.Configuration, error) {
			c := s.used.configuration()
			c.StateFile = s.path("drained.json")
			return c, nil
		})
		time.Sleep(70 * time.Second) // a keep-alive request opens a connection again
		if at := s.hostOn(s.expect(stageExec, http.StatusSwitchingProtocols, time.Second).way()); at == s.used {
			s.t.Error("the session has begun at the drained host")
		}
	})
}
