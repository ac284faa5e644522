//go:build slow

package sim

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
)

// SECURITY.md: "Access ends within a second, open streams included, after a revocation, a reload that
// removes a permission, or the expiry of a certificate or token".
func TestPromisedAccessEndsWithinASecond(t *testing.T) {
	const lifetime = 15 * time.Second
	revoke := func(at func(s *stage, way string) *relay) func(*stage, string) error {
		return func(s *stage, way string) error {
			_, err := at(s, way).running().Revoke(clientName(0), time.Time{}, "left the team")
			return err
		}
	}
	peer := func(s *stage, way string) *relay { return s.relays[(s.hostOn(way).n+1)%len(s.relays)] }
	for name, c := range map[string]struct {
		plan stagePlan
		end  func(s *stage, way string) error
	}{
		"a revocation":                {stagePlan{servers: 1, hosts: 1}, revoke((*stage).hostOn)},
		"a revocation at a peer":      {stagePlan{servers: 1, hosts: 3}, revoke(peer)},
		"a revocation behind a proxy": {stagePlan{servers: 1, hosts: 3, proxy: true}, revoke(peer)},
		"a reload": {stagePlan{servers: 1, hosts: 1}, func(s *stage, _ string) error {
			s.Clients = append(s.Clients, role{}) // a shared listener needs a client
			s.front.settings.gone[0] = true
			_, err := s.front.running().Reload(s.ctx)
			return err
		}},
		"an expiry": {stagePlan{servers: 1, hosts: 1, expires: lifetime}, func(s *stage, _ string) error {
			s.sleepUntil(warmUp + lifetime)
			return nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, c.plan, func(s *stage) {
				streams := []*stageStream{s.follow(stageWatch), s.follow(stageLog), s.follow(stageExec)}
				if slices.ContainsFunc(streams, (*stageStream).over) {
					s.t.Fatal("a stream has ended too early")
				}
				if err := c.end(s, streams[0].way); err != nil {
					s.t.Fatal(err)
				}
				s.within("the end of the streams", s.await(func() bool {
					return !slices.ContainsFunc(streams, func(f *stageStream) bool { return !f.over() })
				}), time.Second)
				if a := s.ask(stageList); a.code != http.StatusUnauthorized && a.code != http.StatusForbidden {
					s.t.Errorf("a read got %d", a.code)
				}
			})
		})
	}
}

// docs/gossip.md: a peer's view of an API server "triggers a probe". So hosts that neither use nor probe
// a server have it DOWN within a second of the host that met the failure.
func TestPromisedPeersHearOfADeadServer(t *testing.T) {
	seldom := func(c *config.Configuration) { c.Clusters[0].HealthCheck.Interval = time.Hour }
	onStage(t, stagePlan{servers: 2, hosts: 3, edit: seldom}, func(s *stage) {
		server := s.serverOn(s.ask(stageList).way())
		down := func(r *relay) bool { return s.stateAt(r, server) == "DOWN" }
		s.net.crash(server.host, true)
		time.Sleep(5 * time.Second)
		if slices.ContainsFunc(s.relays, down) {
			s.t.Fatal("this test shows nothing: a host has noticed the failure without a request")
		}
		s.expect(stageList, http.StatusOK, stageTravel)
		s.within("the first host", s.await(func() bool { return down(s.relays[0]) }), time.Second)
		s.within("its peers", s.await(func() bool { return down(s.relays[1]) && down(s.relays[2]) }), time.Second)
	})
}
