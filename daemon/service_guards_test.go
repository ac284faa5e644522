package daemon_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/limit"
	protocol "github.com/kuberelay/kuberelay/internal/kube/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/relay"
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
	awaitHosts(p, a)
	if got := p.Do(http.MethodGet, relay.Pods+"/p", ""); got.Code != http.StatusUnauthorized || !strings.Contains(got.Body, b.id) {
		t.Errorf("%d %s, want a 401 that names %s", got.Code, got.Body, b.id)
	}
}
