//go:build slow

package daemon_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// freezing is a daemon of which parts are about to hang.
type freezing struct {
	*testdaemon.Relay
	admin string // http://host:port: to ask for that takes a lock, too
}

// startWithLocks runs a daemon that has everything, and returns its locks. The daemon
// reports a part as stuck after the grace time.
func startWithLocks(t *testing.T, grace time.Duration) (freezing, map[string]lock) {
	t.Helper()
	h := newHosts(t, 2)
	cfg := h.configuration("a", "alice")
	testdaemon.NoticeHungServers(cfg)
	cfg.Audit = audit.DefaultConfig()
	cfg.Audit.File = h.dir + "/audit"
	core, logs := observer.New(zap.InfoLevel)
	d, err := daemon.New(cfg, daemon.Options{
		Log: zap.New(core), ConfigFile: h.file("a.yaml", ""),
		Load: func() (*config.Configuration, error) { return cfg, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	locks := map[string]lock{}
	for _, l := range locksOf(d, grace) {
		locks[l.path] = l
	}
	r := &testdaemon.Relay{T: t, Servers: h.servers, Logs: logs, Client: http.DefaultClient, Daemon: d}
	t.Cleanup(func() { h.stop(r) })
	if err := d.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return freezing{r, "http://" + d.AdminAddr().String()}, locks
}

// look asks the admin server, which must answer.
func (r freezing) look(path string) (code int, body string) {
	r.T.Helper()
	ctx, cancel := context.WithTimeout(r.T.Context(), time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.admin+path, nil)
	if err != nil {
		r.T.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		r.T.Errorf("%s: %v", path, err)
		return 0, ""
	}
	defer response.Body.Close()
	read, err := io.ReadAll(response.Body)
	if err != nil {
		r.T.Errorf("%s: %v", path, err)
	}
	return response.StatusCode, string(read)
}

// TestTheStatusWaitsForNoLock holds every lock that there is, one at a time.
func TestTheStatusWaitsForNoLock(t *testing.T) {
	r, locks := startWithLocks(t, time.Hour) // a stuck part would have the stacks of all running tests dumped
	if len(locks) < 30 {
		t.Fatalf("only %d locks found", len(locks))
	}
	for path, l := range locks {
		if strings.HasSuffix(path, ".admin.limiter.mu") { // each new connection is counted under it
			continue
		}
		l.Lock()
		for _, page := range []string{"/healthz", "/readyz", "/metrics", "/api/v1/status"} {
			if code, body := r.look(page); code != 200 && page != "/readyz" {
				t.Errorf("with %s held, %s is %d: %s", path, page, code, body)
				break
			}
		}
		l.Unlock()
	}
}

// TestAFrozenClusterIsNoticed holds a cluster's lock, as a deadlock would.
// /healthz must then name what is stuck, and not say ok.
func TestAFrozenClusterIsNoticed(t *testing.T) {
	// Not parallel: the daemon dumps the stacks of the whole process, and so of all running tests.
	r, locks := startWithLocks(t, 2*time.Second)
	l, found := locks["base.current.clusters[0].members.mu"]
	if !found {
		t.Fatal("the cluster's lock has another name")
	}
	l.Lock()
	unlock := sync.OnceFunc(l.Unlock)
	defer unlock()
	const what = "health checks of cluster of-a"
	r.Await("/healthz names what is stuck", func() bool {
		_, text := r.look("/healthz")
		return strings.Contains(text, "stalled: ") && strings.Contains(text, what)
	})
	if _, metrics := r.look("/metrics"); !strings.Contains(metrics, `kuberelay_stalled{what="`+what+`"} 1`) || !strings.Contains(metrics, `kuberelay_stalled{what="audit log"} 0`) {
		t.Error("the metric does not show it")
	}
	if _, status := r.look("/api/v1/status"); !strings.Contains(status, `"what": "`+what+`"`) {
		t.Errorf("the status does not show it: %s", status)
	}
	r.Await("a dump of stacks", func() bool { return r.Logs.FilterFieldKey("goroutines").Len() > 0 })
	if all := r.Logs.FilterFieldKey("goroutines").All(); len(all) != 1 || !strings.Contains(all[0].ContextMap()["goroutines"].(string), "cluster.(*Cluster)") {
		t.Errorf("%d dumps of stacks in the log, want one that leads to the cluster: %v", len(all), all)
	}
	unlock()
	r.Await("/healthz is ok once the lock is given back", func() bool { _, text := r.look("/healthz"); return text == "ok\n" })
}
