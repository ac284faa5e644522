//go:build slow && !race

package sim

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// These tests put the storage test behind unusual networks and credentials.

// wantWatchesToLeave makes storage hang at some servers, and checks that the watches continue at another.
func (s *stage) wantWatchesToLeave(watches []*stageStream, broken ...*apiServer) {
	s.t.Helper()
	s.inject(storageFault(incident.Delay(time.Hour)), broken...)
	time.Sleep(time.Duration(len(broken)) * 30 * time.Second)
	if s.logs.FilterMessageSnippet("cannot read from its storage; moving its watches").Len() == 0 {
		s.t.Error("no watch has moved")
	}
	for _, server := range broken {
		if u := s.statusAt(s.front, server); u.Streams > 0 {
			s.t.Errorf("a broken server is %+v", u)
		}
	}
	for _, watch := range watches {
		s.continues(watch, 10*time.Second)
	}
}

func TestPromisedAllSharersOfAWatchLeave(t *testing.T) {
	onStage(t, threeServers, func(s *stage) {
		var watches []*stageStream
		for range 20 {
			watches = append(watches, s.follow(stageWatch))
		}
		s.wantWatchesToLeave(watches, s.serverOn(watches[0].way))
	})
}

// The second address may be the server's own, or a load balancer's.
func TestPromisedAWatchLeavesBothAddressesOfAServer(t *testing.T) {
	for second := 1; second <= 2; second++ {
		onStage(t, stagePlan{servers: 3, proxy: true}, func(s *stage) {
			s.wantWatchesToLeave([]*stageStream{s.follow(stageWatch)}, s.servers[0], s.servers[second])
		})
	}
}

func TestPromisedAThrottlingServerDoesNotHideABrokenOne(t *testing.T) {
	onStage(t, stagePlan{servers: 3, proxy: true}, func(s *stage) {
		watch := s.follow(webSocketWatch)
		s.inject(storageFault(incident.Status(500, 0)), s.servers[0])
		s.inject(storageFault(incident.Status(429, 1)), s.servers[1])
		s.within("the end", s.await(watch.over), 40*time.Second)
		if s.servers[1].storageReads.Load() == 0 {
			s.t.Error("the throttling server was not asked")
		}
	})
}

func TestPromisedAWatchLeavesAServerBehindARelay(t *testing.T) {
	onStage(t, stagePlan{servers: 2, hosts: 2, relaying: true}, func(s *stage) {
		for _, server := range s.servers {
			s.part(s.front.name(), server.name)
		}
		time.Sleep(30 * time.Second)
		watch := s.follow(stageWatch)
		s.wantWatchesToLeave([]*stageStream{watch}, s.serverOn(watch.way))
	})
}

func TestPromisedACongestedLinkFailsNoStorageTest(t *testing.T) {
	onStage(t, threeServers, func(s *stage) {
		watch := s.follow(webSocketWatch)
		server := s.serverOn(watch.way)
		before := server.storageReads.Load()
		s.front.process.latency = 200 * time.Millisecond
		s.front.process.rate = 8 << 10
		time.Sleep(time.Minute)
		s.staysOpen(watch.over)
		if reads := server.storageReads.Load() - before; reads < 5 || s.failedTest(server) {
			s.t.Errorf("%d reads from storage, and the openings %v", reads, s.openings(server))
		}
	})
}

func TestPromisedTheStorageTestRunsNoFurtherPlugin(t *testing.T) {
	plan := threeServers
	var p *plugin
	plan.before = func(s *stage) {
		p = &plugin{dir: s.t.TempDir()}
		p.issue(time.Now().Add(time.Hour))
	}
	plan.edit = func(c *config.Configuration) {
		load := c.Clusters[0].Connection.Load
		c.Clusters[0].Connection.Load = func() (*rest.Config, error) {
			loaded, err := load()
			loaded.BearerToken = ""
			loaded.ExecProvider = p.config()
			return loaded, err
		}
	}
	onStage(t, plan, func(s *stage) {
		watch := s.follow(stageWatch)
		s.wantWatchesToLeave([]*stageStream{watch}, s.serverOn(watch.way))
		if runs, err := os.ReadFile(filepath.Join(p.dir, "runs")); len(runs) != 1 {
			s.t.Errorf("the plugin has run %d times: %v", len(runs), err)
		}
	})
}
