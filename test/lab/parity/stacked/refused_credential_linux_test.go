package stacked

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// certificateLifetime is enough for kuberelay to discover and verify all API servers.
const certificateLifetime = 15 * time.Second

// TestExpiredHealthCheckCertificate lets the certificate of kuberelay serve expire before each incident. The
// client's own credential stays valid.
func TestExpiredHealthCheckCertificate(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for certificates to expire")
	}
	for _, i := range []incident{
		{"API server frozen", true, func(t *testing.T, used *lab.StackedNode) { check(t, used.FreezeAPIServer(step(t))) }},
		{"etcd member killed", true, func(_ *testing.T, used *lab.StackedNode) { used.KillEtcd() }},
		{"rolling restart", false, restartAll},
	} {
		t.Run(i.name, func(t *testing.T) {
			t.Run("passthrough", func(t *testing.T) { strikeAfterExpiry(t, startPassthrough, i) })
			t.Run("shared", func(t *testing.T) { strikeAfterExpiry(t, startShared, i) })
		})
	}
}

func strikeAfterExpiry(t *testing.T, serve func(t *testing.T, kubeconfig string) (url string), i incident) {
	awaitHealthyCluster(t)
	kubeconfig, err := cluster.Nodes[0].KubeconfigUntil(time.Now().Add(certificateLifetime))
	check(t, err)
	url := serve(t, kubeconfig)
	admin := newClient(t, "http://"+adminAddress)
	awaitState(t, admin, "READY", cluster.Nodes...)
	awaitState(t, admin, "MISCONFIGURED", cluster.Nodes...)
	w, used := startWorkloadBehind(t, url)
	var shownReady atomic.Bool
	w.every(t.Context(), 200*time.Millisecond, func() {
		states, _ := readStates(t.Context(), admin) // awaitState reports a status that stays unreadable
		for _, state := range states {
			if state == "READY" {
				shownReady.Store(true)
			}
		}
	})

	i.strike(t, used)
	w.wantRecovery(t)
	working := slices.Clone(cluster.Nodes)
	if i.lasts {
		wantBroken(t, used)
		working = slices.DeleteFunc(working, func(n *lab.StackedNode) bool { return n == used })
	}
	awaitState(t, admin, "MISCONFIGURED", working...)
	t.Log("result:", w.finish(t))
	if shownReady.Load() {
		t.Error("the status has shown a server as READY, which hides the expired certificate")
	}
}

func awaitState(t *testing.T, admin client, want string, nodes ...*lab.StackedNode) {
	await(t, "the state "+want, func() error {
		states, err := readStates(t.Context(), admin)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if states[n.Address()] != want {
				return fmt.Errorf("the states are %v", states)
			}
		}
		return nil
	})
}

// readStates returns the states in kuberelay's status, by the servers' addresses.
func readStates(ctx context.Context, admin client) (map[string]string, error) {
	text, err := admin.send(ctx, http.MethodGet, "/api/v1/status", "")
	if err != nil {
		return nil, err
	}
	var status struct {
		Clusters []struct{ Upstreams []struct{ ID, State string } }
	}
	if err := json.Unmarshal([]byte(text), &status); err != nil {
		return nil, err
	}
	states := make(map[string]string)
	for _, c := range status.Clusters {
		for _, u := range c.Upstreams {
			states[u.ID] = u.State
		}
	}
	return states, nil
}
