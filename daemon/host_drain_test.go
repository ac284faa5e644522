//go:build slow

package daemon_test

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestADrainedHostIsLeftAndStaysDrained(t *testing.T) {
	t.Parallel()
	s := newService(t)
	planned := func(name string) *bastion {
		b := s.plan(name, 1)
		b.config.StateFile, b.config.Admin.ControlSocket = filepath.Join(s.dir, name+".json"), filepath.Join(s.dir, name+".sock")
		return s.start(b)
	}
	a, b := planned("a"), planned("b")
	p := s.proxy(s.laptop(a))
	awaitHosts(p, a, b)
	used, spare := inUse(p, a, b)
	next, _ := s.watchWidgets(p)
	next("before")
	operator := admin.NewClient(used.config.Admin.ControlSocket)
	defer operator.Close()
	spareSees := func(drained bool) {
		t.Helper()
		testdaemon.AwaitStatus(t, spare.Daemon, "the other host shows the drain as it is", func(st admin.Status) bool {
			return slices.ContainsFunc(st.Peers, func(p admin.PeerStatus) bool { return !p.Self && p.Drained == drained })
		})
	}

	if done, err := operator.DrainHost(t.Context()); err != nil || done != (admin.HostDrain{}) {
		t.Fatalf("%+v, %v", done, err)
	}
	awaitHost(p, used, "DEGRADED", "an operator has drained the host")
	spareSees(true)
	if got := served(p, http.MethodPost); got != spare.config.Gossip.NodeName {
		t.Errorf("served by %s, which is drained", got)
	}
	if got := used.ask(testdaemon.Pods + "/p"); got.Code != http.StatusOK {
		t.Errorf("a client without another host: %d %s", got.Code, got.Body)
	}
	next("while-drained")

	kill(used.Relay)
	next("while-stopped")
	used.config.Gossip.Peers = []string{spare.Daemon.Status().Peers[0].Address}
	s.start(used)
	if err := used.Daemon.Ready(); err == nil || !strings.Contains(err.Error(), "hosts undrain") || used.Daemon.Status().DrainedSince.IsZero() {
		t.Errorf("after a restart, Ready is %v", err)
	}
	awaitHost(p, used, "DEGRADED", "an operator has drained the host")
	kill(spare.Relay)
	awaitHost(p, spare, "DOWN", "")
	if got := served(p, http.MethodPost); got != used.config.Gossip.NodeName {
		t.Errorf("without another host: served by %s", got)
	}
	spare.config.Gossip.Peers = []string{used.Daemon.Status().Peers[0].Address}
	s.start(spare)
	spareSees(true)

	for _, unchanged := range []bool{false, true} {
		if done, err := operator.UndrainHost(t.Context()); err != nil || done.Unchanged != unchanged {
			t.Fatalf("%+v, %v", done, err)
		}
	}
	spareSees(false)
	awaitHosts(p, a, b)
	if err := used.Daemon.Ready(); err != nil {
		t.Error(err)
	}
}
