//go:build matrix

package e2e

import (
	"context"
	"net/http"
	"testing"
	"time"
)

// TestFailoverWithOneNamespace kills the server of a user with one namespace, who has
// watches of all kinds and a log open and sends requests.
func TestFailoverWithOneNamespace(t *testing.T) {
	restored(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	n := newTenant(ctx, t)
	r := startRelay(t, "--kubeconfig="+n.kubeconfig, serversFlag())
	r.awaitAllReady(serverIDs(), waitLimit)
	maps := n.configMaps(ctx, t)
	maps.watchAllWays(ctx, 20, func(int) *relay { return r })
	// Before 1.34, only a change shows that the initial state of a watch is complete.
	check(t, cluster.Create(ctx, maps.path, map[string]any{"metadata": map[string]any{"name": steady}}))
	check(t, cluster.Do(ctx, http.MethodDelete, maps.path+"/"+steady, nil, nil))
	logs := r.startKubectl("logs", "-f", "--tail=1", "web", "--namespace="+n.namespace)
	check(t, cluster.AppendLog("before the kill\n"))
	logs.expect(t, "before the kill")

	l, stop := n.startLoad(r, loadRate)
	l.awaitMore(loadRate)
	check(t, r.busiest(1).Kill())
	l.struck = time.Now()
	check(t, cluster.AppendLog("after the kill\n"))
	l.awaitMore(2 * loadRate)
	stop()

	if line := <-logs.lines; line != "after the kill" {
		t.Errorf("kubectl logs -f goes on with %q; stderr %s", line, logs.errs)
	}
	l.checkReads(t)
	l.checkCreates(t)
	maps.check(ctx)
}

// startLoad sends reads and creates of the tenant's config maps until stop is called.
func (n tenant) startLoad(r *relay, rate int) (l *load, stop func()) {
	l = &load{relay: r, namespace: n.namespace, run: "matrix", paths: []string{
		n.path("configmaps?limit=10"), n.path("pods/web"), n.path("pods?resourceVersion=0"), "/apis/apps/v1",
	}}
	return l, l.begin(rate)
}
