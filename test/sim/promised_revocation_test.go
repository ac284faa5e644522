//go:build slow

package sim

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// SECURITY.md: "Failover does not bypass a revocation." The hosts are partitioned, so the other one
// never hears of it. On a real clock, a pause of the process would make the proxy leave the first
// host before that could respond.
func TestFailoverDoesNotBypassARevocation(t *testing.T) {
	for _, first := range []string{"a request", "a watch", "a probe"} {
		t.Run(first+" finds out", func(t *testing.T) {
			onStage(t, stagePlan{servers: 1, hosts: 2, proxy: true}, func(s *stage) {
				used := s.hostOn(s.ask(stageWrite).way())
				var watch *http.Response
				if first == "a watch" {
					watch = s.mustSend(stageWatch)
					used = s.hostOn(watch.Header.Get(serverHeader))
				}
				spare := s.relays[1-used.n]
				s.part(used.name(), spare.name())
				if _, err := used.running().Revoke(clientName(0), time.Time{}, "stolen"); err != nil {
					s.t.Fatal(err)
				}
				switch first {
				case "a watch":
					if events := bodyOf(watch); strings.Contains(events, spare.name()) || !strings.Contains(events, `{"type":"ERROR"`) || !strings.Contains(events, "has revoked the client") {
						s.t.Errorf("the watch went on, or does not say why it ends: %.500s", events)
					}
				case "a request":
					s.expect(stageList, http.StatusUnauthorized, stageTravel)
					s.expect(stageList, http.StatusUnauthorized, stageTravel)
				}
				if first != "a watch" {
					s.within("the probe", s.await(func() bool { return s.proxySees(used, "MISCONFIGURED", "revoked") }), 3*time.Second)
				}
				resp := s.mustSend(stageObject)
				if body := bodyOf(resp); resp.StatusCode != http.StatusUnauthorized || !strings.Contains(body, hostID(used)) {
					s.t.Errorf("%d %s, want a 401 that names %s", resp.StatusCode, body, hostID(used))
				}
				if !s.proxySees(spare, "READY", "") || spare.running().Status().Clients[0].Revoked {
					s.t.Error("this test shows nothing: the proxy had no other host that would serve the client")
				}

				if err := used.running().Unrevoke(clientName(0)); err != nil {
					s.t.Fatal(err)
				}
				s.within("lifting it", s.await(func() bool { return s.ask(stageList).code == http.StatusOK }), 15*time.Second)
			})
		})
	}
}

// The hosts are partitioned, so the other one never hears that the grant has ended.
func TestFailoverDoesNotBypassTheEndOfAGrant(t *testing.T) {
	watchOnRequest := func(c *config.Configuration) {
		c.Policies = append(c.Policies, policy.Config{Name: "get", Rules: []policy.Rule{{Verbs: []string{"get"}, APIGroups: []string{"*"}, Resources: []string{"*"}}}})
		requested, standing := c.Clients[0].Grants[0], c.Clients[0].Grants[0]
		requested.OnRequest, standing.Policy = &config.OnRequest{MaxFor: time.Hour}, "get"
		c.Clients[0].Grants = []config.Grant{requested, standing}
	}
	onStage(t, stagePlan{servers: 1, hosts: 2, proxy: true, edit: watchOnRequest}, func(s *stage) {
		granted := func(host *relay) bool { return len(host.running().Status().Grants) == 1 }
		s.postGrants(s.relays[0], `{"reason":"ticket"}`)
		s.await(func() bool { return granted(s.relays[1]) })
		watch := s.mustSend(stageWatch)
		used := s.hostOn(watch.Header.Get(serverHeader))
		spare := s.relays[1-used.n]
		s.part(used.name(), spare.name())
		s.opened.Go(func() { s.postGrants(used, `{"end":true}`) }) // it waits for the other host
		events := bodyOf(watch)
		_, end, _ := strings.Cut(events, `{"type":"ERROR"`)
		if strings.Contains(events, spare.name()) || !strings.Contains(end, "no longer allow the stream") || strings.Contains(end, `{"type":`) {
			s.t.Errorf("the watch went on, or does not say why it ends: %.500s", events)
		}
		if !s.proxySees(spare, "READY", "") || !granted(spare) {
			s.t.Error("this test shows nothing: the proxy had no other host that would serve the watch")
		}
		s.expect(stageObject, http.StatusOK, stageTravel) // the client keeps its other permissions
	})
}

// postGrants makes or ends the client's access request at a host.
func (s *stage) postGrants(host *relay, body string) {
	r, _ := http.NewRequest(http.MethodPost, host.url()+accesscontrol.GrantsPath, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+tokenOf(clientName(0)))
	r.Close = true
	resp, err := s.http.Do(r)
	if err != nil {
		s.t.Errorf("%s: %v", body, err)
	} else if text := bodyOf(resp); resp.StatusCode != http.StatusOK {
		s.t.Errorf("%s: %d %s", body, resp.StatusCode, text)
	}
}

func (s *stage) mustSend(q stageRequest) *http.Response {
	s.t.Helper()
	resp, err := s.send(q)
	if err != nil {
		s.t.Fatalf("%s: %v", q.name, err)
	}
	return resp
}

// bodyOf returns what arrives of a response within five seconds.
func bodyOf(resp *http.Response) string {
	defer resp.Body.Close()
	defer time.AfterFunc(5*time.Second, func() { resp.Body.Close() }).Stop()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

func hostID(host *relay) string { return strings.TrimPrefix(host.advertiseURL(), "https://") }

// proxySees reports whether the client's proxy has a host in a state, for a reason.
func (s *stage) proxySees(host *relay, state, reason string) bool {
	for _, u := range s.front.running().Status().Clusters[0].Upstreams {
		if u.ID == hostID(host) {
			return u.State == state && strings.Contains(u.Reason, reason)
		}
	}
	return false
}
