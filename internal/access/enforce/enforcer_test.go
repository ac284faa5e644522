package enforce_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/access/enforce"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// countedGrants counts how often the grants are recomputed.
type countedGrants struct {
	active    map[accesscontrol.GrantName]accesscontrol.Granted
	refreshes int
}

func (*countedGrants) Configure(*config.Configuration) {}
func (*countedGrants) EndRevoked(string)               {}

func (g *countedGrants) Refresh() map[accesscontrol.GrantName]accesscontrol.Granted {
	g.refreshes++
	return g.active
}

func newEnforcer(t *testing.T, clients ...identify.Client) (*enforce.Enforcer, enforce.Options, *countedGrants) {
	t.Helper()
	store, err := decision.Open("", zap.NewNop(), stall.Subject{})
	if err != nil {
		t.Fatal(err)
	}
	o := enforce.Options{
		Store: store, Access: new(atomic.Pointer[accesscontrol.Access]), Registry: new(accesscontrol.Registry), Users: identify.NewUsers(),
		Log: zap.NewNop(), Event: func(admin.Event) {},
	}
	directory, err := identify.NewDirectory(clients, identify.Options{Users: o.Users})
	if err != nil {
		t.Fatal(err)
	}
	e, grants := enforce.New(o), new(countedGrants)
	e.Grants = grants
	e.Adopt(new(config.Configuration), accesscontrol.Access{Directory: directory}, nil)
	grants.refreshes = 0
	return e, o, grants
}

func TestAnApprovalRecomputesTheGrantsOnce(t *testing.T) {
	e, o, grants := newEnforcer(t)
	grants.active = map[accesscontrol.GrantName]accesscontrol.Granted{{Client: "ann"}: {Request: "1"}}
	err := e.Decide(t.Context(), func() error {
		return errors.Join(o.Store.Grant(gossip.Decision{Kind: gossip.Grant, Target: "ann", On: true, Request: "1"}), e.Commit())
	})
	e.Exchange() // as after the echo of the decision from gossip
	if got := o.Access.Load().Granted; err != nil || grants.refreshes != 1 || !maps.Equal(got, grants.active) {
		t.Errorf("error %v, %d recomputations, in effect: %v", err, grants.refreshes, got)
	}
	grants.active = nil // its time is over
	if e.Reapply(); len(o.Access.Load().Granted) > 0 {
		t.Error("an expired grant is in effect until the next decision")
	}
}

func TestAHostWithoutGossipHasNoHostToRemove(t *testing.T) {
	e, _, _ := newEnforcer(t)
	if _, err := e.RemoveHost(t.Context(), nil, "b", true); err == nil || !strings.Contains(err.Error(), "no gossip section") {
		t.Errorf("error %v, want one that names the missing section", err)
	}
}

func TestADecisionDoesNotWaitForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, _, _ := newEnforcer(t)
		err := e.Decide(t.Context(), func() error { return e.Decide(t.Context(), func() error { return nil }) })
		if err == nil || !strings.Contains(err.Error(), "a decision or a reload that began 10s ago") {
			t.Errorf("a decision during another one: %v", err)
		}
	})
}

func TestAClientIsIdentifiedByItsUsersNewID(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	has := func(uid int) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, "getent"), fmt.Appendf(nil, "#!/bin/sh\necho ldap-ann:x:%d:1::/:/bin/sh\n", uid), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	has(20001)
	e, o, _ := newEnforcer(t, identify.Client{Name: "ann", Match: []identify.Match{{UnixUser: "ldap-ann"}}})
	before := o.Access.Load()
	if e.RenewUsers(); o.Access.Load() != before {
		t.Error("another access was published although no ID has changed")
	}
	has(20002)
	o.Users.Refresh(t.Context(), []string{"ldap-ann"})
	e.RenewUsers()
	if d := o.Access.Load().Directory; len(d.NamesOfUser(20001)) > 0 || !slices.Equal(d.NamesOfUser(20002), []string{"ann"}) {
		t.Errorf("the old ID is %q, and the new one %q", d.NamesOfUser(20001), d.NamesOfUser(20002))
	}
}

func TestARevocationEndsTheWatchesOfItsClientAlone(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	server := r.Servers[0].Watch(testdaemon.Pods, nil)
	alice, bob := r.Watch(testdaemon.AliceToken), r.Watch(testdaemon.BobToken)
	if ended, err := r.Daemon.Revoke("alice", time.Time{}, "left"); ended != 1 || err != nil {
		t.Errorf("%d ended, %v", ended, err)
	}
	alice.WantEnd()
	bob.WantOpen(func() { server.Send("ADDED", map[string]any{}) })
}

func TestAWatchEndsWhenItsClientsCertificateIsNoLongerGood(t *testing.T) {
	t.Parallel()
	for reason, valid := range map[string]time.Duration{"expired": 2 * time.Second, "removed": time.Hour} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1)
			r.Servers[0].Watch(testdaemon.Pods, nil)
			for ; ; valid *= 2 { // on a busy machine, the certificate may expire before the watch begins
				until := time.Now().Add(valid).Truncate(time.Second) // as certificates have it
				got := r.Connect("tls", r.CertificateUntil("alice", until)).Try("GET " + testdaemon.Pods + "?watch=1 HTTP/1.1\nHost: localhost")
				if got != nil && got.StatusCode == 200 {
					break
				}
				if time.Now().Before(until) {
					t.Fatalf("watch: %+v", got)
				}
			}
			if reason == "removed" {
				r.File("clients.crt", string(fakeapi.NewCA(t).PEM))
			}
			r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Annotations["kuberelay/close-reason"] == reason })
		})
	}
}
