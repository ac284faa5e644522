package daemon

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

// TestAUserWithAnotherUIDIsAnotherClient has a directory service give a user's ID
// to nobody, and the user another one, while the daemon runs.
func TestAUserWithAnotherUIDIsAnotherClient(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	has := func(uid uint32) {
		t.Helper()
		script := fmt.Sprintf("#!/bin/sh\n[ $2 = ldap-alice ] && echo ldap-alice:x:%d:1::/:/bin/sh || exit 2\n", uid)
		next := filepath.Join(dir, "next")
		if err := os.WriteFile(next, []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(next, filepath.Join(dir, "getent")); err != nil {
			t.Fatal(err)
		}
	}
	has(20001)
	d, err := New(&config.Configuration{
		Clusters: []config.Cluster{{
			Name:       "c",
			Connection: config.Connection{Load: func() (*rest.Config, error) { return &rest.Config{Host: "https://192.0.2.1:6443"}, nil }},
			Discovery:  config.Discovery{Mode: config.DiscoverNone}, Balancer: balancer.DefaultConfig(), HealthCheck: health.DefaultConfig(),
		}},
		Clients: []config.Client{{Name: "alice", Match: []identify.Match{{UnixUser: "ldap-alice"}}}},
	}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.current.Load().clusters[0].Close()
	known := func(uid uint32) bool {
		peer := &identify.Peer{UIDKnown: true, UID: uid, Loopback: true}
		_, err := d.clients.access.Load().Directory.Identify(t.Context(), &http.Request{}, peer, identify.NewAccepted([]identify.Method{identify.UID}))
		return err == nil
	}
	if !known(20001) || known(20002) {
		t.Fatalf("uid 20001 is known: %t, 20002: %t, want the first alone", known(20001), known(20002))
	}
	has(20002)
	d.clients.users.Refresh(t.Context(), d.clients.access.Load().Directory.UnixUsers())
	d.decisions.enforcer.RenewUsers()
	if known(20001) || !known(20002) {
		t.Errorf("uid 20001 is known: %t, 20002: %t, want the second alone", known(20001), known(20002))
	}

	// A reload takes a while, and must not bring back what has changed meanwhile.
	next, err := d.reloader.generate(d.current.Load().config, d.current.Load(), new(cleanups))
	if err != nil {
		t.Fatal(err)
	}
	has(20003)
	d.clients.users.Refresh(t.Context(), d.clients.access.Load().Directory.UnixUsers())
	d.decisions.enforcer.RenewUsers()
	d.reloader.adopt(next, operator.Identity{})
	if known(20002) || !known(20003) {
		t.Errorf("after a reload, uid 20002 is known: %t, 20003: %t, want the second alone", known(20002), known(20003))
	}
}
