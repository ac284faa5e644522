//go:build slow

package daemon_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/limit"
	protocol "github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestTheListOfGroupsCountsTowardsTheRate(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a := s.plan("a", 1)
	a.config.Clients[0].Limits = limit.Config{RequestsPerSecond: 0.001, Burst: 1}
	s.start(a)
	if first, second := a.ask(protocol.GroupsPath), a.ask(protocol.GroupsPath); first.Code == http.StatusTooManyRequests || second.Code != http.StatusTooManyRequests {
		t.Errorf("%d and %d, want 429 for the second alone", first.Code, second.Code)
	}
}

func TestAHostWithoutItsListOfGroupsDoesNotSayThatThereIsNone(t *testing.T) {
	t.Parallel()
	const apiServices = "/apis/apiregistration.k8s.io/v1/apiservices"
	s := newService(t)
	a := s.plan("a", 1)
	a.Servers[0].Handle(apiServices, fakeapi.Text(http.StatusOK, "truncated"))
	s.start(a)
	if got := a.ask(protocol.GroupsPath); got.Code != http.StatusGatewayTimeout {
		t.Errorf("while the list cannot be read: %d %s, want 504", got.Code, got.Body)
	}
	a.Servers[0].Handle(apiServices, fakeapi.Text(http.StatusOK, `{"kind":"APIServiceList","items":[]}`))
	a.Await("the list", func() bool { return a.ask(protocol.GroupsPath).Code == http.StatusOK })
}

// The hosts do not gossip, so the one that is left has not heard of the revocation.
func TestARevocationOutlastsItsHostWhenOneOtherIsLeft(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a, b := s.isolated("a", 1), s.isolated("b", 1)
	l := s.laptop(a, b)
	p := s.proxy(l)
	p.Await("b is remembered", func() bool {
		files, _ := filepath.Glob(filepath.Join(l.cache, "hosts-*"))
		if len(files) == 0 {
			return false
		}
		text, _ := os.ReadFile(files[0])
		return strings.Contains(string(text), b.id)
	})
	kill(p)
	l.seeds = nil // a host of the kubeconfig's list is never dropped
	p = s.proxy(l)
	awaitHosts(p, a, b)

	if _, err := b.Daemon.Revoke("alice", time.Time{}, "stolen"); err != nil {
		t.Fatal(err)
	}
	awaitHost(p, b, "MISCONFIGURED", "revoked")
	kill(b.Relay)
	awaitHost(p, b, "DOWN", "")
	if got := p.Do(http.MethodGet, testdaemon.Pods+"/p", ""); got.Code != http.StatusUnauthorized || !strings.Contains(got.Body, b.id) {
		t.Errorf("%d %s, want a 401 that names %s", got.Code, got.Body, b.id)
	}
}

// Without priority and fairness, nothing marks a 401 as an admission webhook's.
func TestAnAPIServerCannotSayThatTheCredentialIsRevoked(t *testing.T) {
	t.Parallel()
	servers := []*fakeapi.Server{fakeapi.New(t, fakeapi.Options{})}
	servers = append(servers, fakeapi.New(t, fakeapi.Options{CA: servers[0].CA}))
	const denial = `{"kind":"Status","code":401,"message":"admission webhook denied the request","details":{"causes":[{"reason":"revoked"}]}}`
	for _, s := range servers {
		s.Handle(testdaemon.Pods+"/denied", fakeapi.Respond(http.StatusUnauthorized, denial))
	}
	p := testdaemon.Start(t, servers)
	p.Handle(testdaemon.Pods+"/p", fakeapi.Text(http.StatusOK, "fine"))
	if got := p.Do(http.MethodPost, testdaemon.Pods+"/denied", "{}"); got.Code != http.StatusUnauthorized {
		t.Fatalf("the webhook's answer: %d %s", got.Code, got.Body)
	}
	if got := p.Do(http.MethodGet, testdaemon.Pods+"/p", ""); got.Code != http.StatusOK {
		t.Errorf("the next request: %d %s", got.Code, got.Body)
	}
}
