//go:build slow

package daemon_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

const twinConfig = `apiVersion: kuberelay/v1alpha1
kind: Configuration
admin: {address: "127.0.0.1:0", controlSocket: $OWN/s}
audit: {file: $OWN/audit}
defaultLimits: {requestsPerSecond: 10000, burst: 10000}
clusters:
- {name: prod, kubeconfig: {path: $PROD}, discovery: {mode: none}, healthCheck: {timeout: 15s}}
- {name: staging, kubeconfig: {path: $STAGING}, discovery: {mode: none}, healthCheck: {timeout: 15s}}
credentials:
- {name: broker, tokenFile: $BROKER}
- {name: robot, tokenFile: $OTHER}
policies:
- {name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}]}
- {name: view, rules: [{verbs: [get], apiGroups: [""], resources: [pods]}]}
clients:
- {name: alice, match: [{tokenSHA256: "$ALICE"}], grants: [{cluster: prod, credential: broker, policy: view, impersonate: {user: alice}}]}
- {name: bob, match: [{tokenSHA256: "$BOB"}], grants: [{cluster: prod, credential: robot, policy: all}]}
listeners:
- {name: team, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [bearer]}
- {name: mine, address: "127.0.0.1:0", mode: single, cluster: prod}
`

// twinEdits replace one piece of twinConfig. The short form of the test takes the first ones.
var twinEdits = []struct{ name, from, to string }{
	{"kubeconfig", "path: $STAGING", "path: $STAGING, context: c"},
	{"certificate", "tokenFile: $OTHER", "clientCertificate: {certFile: $CERT, keyFile: $KEY}"},
	{"match", `"$BOB"}`, `"$BOB"}, {tokenSHA256: "$CAROL"}`},
	{"servers", "name: prod,", `name: prod, servers: ["$SECOND_SERVER"],`},
	{"cluster name", "name: staging", "name: test"},
	{"listener mode", "mode: single", "mode: shared, identify: [bearer]"},
	{"rule", "verbs: [get]", "verbs: [get, delete]"},
	{"client name", "name: bob", "name: robert"},

	{"other cluster", "path: $PROD", "path: $STAGING"},
	{"no cluster", "- {name: staging", "# "},
	{"balancer", "name: prod,", "name: prod, balancer: {policy: round-robin},"},
	{"breaker", "name: prod,", "name: prod, breaker: {consecutiveFailures: 9},"},
	{"sharing", "name: prod,", `name: prod, streams: {share: "on"},`},
	{"probes", "timeout: 15s", "timeout: 20s, interval: 3s"},
	{"token file", "tokenFile: $OTHER", "tokenFile: $BROKER"},
	{"spare credential", "credentials:", "credentials:\n- {name: spare, clientCertificate: {certFile: $CERT, keyFile: $KEY}}"},
	{"no client", "- {name: bob", "# "},
	{"expired token", `"$BOB"}`, `"$BOB", expires: "2020-01-01T00:00:00Z"}`},
	{"grant policy", "policy: view", "policy: all"},
	{"grant cluster", "cluster: prod, credential: robot", "cluster: staging, credential: robot"},
	{"grant credential", "credential: broker", "credential: robot"},
	{"groups", "user: alice", "user: alice, groups: [ops]"},
	{"limits", "name: bob,", "name: bob, limits: {maxWatches: 1},"},
	{"listener name", "name: team", "name: office"},
	{"listener cluster", "single, cluster: prod", "single, cluster: staging"},
	{"no root cluster", "shared, cluster: prod", "shared"},
	{"no listener", "- {name: mine", "# "},
	{"hosts", "name: team,", "name: team, hosts: [kube.example.org],"},
	{"filter", "name: mine,", "name: mine, filter: {rejectMethods: [DELETE]},"},
	{"prefix", "name: mine,", "name: mine, apiPrefix: /k/,"},
	{"audit", "$OWN/audit", "$OWN/events, onFailure: block-all"},
	{"no audit", "audit: ", "# "},
	{"recording", "clusters:", "recording: {directory: $OWN/sessions}\nclusters:"},
}

func TestReloadEqualsStart(t *testing.T) {
	t.Parallel()
	const onBusyPort = `- {name: busy, address: "$BUSY_ADDRESS", mode: single, cluster: prod}`
	for _, edit := range twinEdits[:testenv.Size(8, len(twinEdits))] {
		t.Run(edit.name, func(t *testing.T) {
			t.Parallel()
			edited := strings.Replace(twinConfig, edit.from, edit.to, 1)
			if edited == twinConfig {
				t.Fatalf("the configuration has no %q", edit.from)
			}
			files := newTwinFiles(t)
			before := startTwin(t, files, twinConfig)
			after := startTwin(t, files, edited)
			reloaded := startTwin(t, files, twinConfig)

			preview := reloaded.preview(edited)
			if len(preview) == 0 && !maps.Equal(before.responses(), after.responses()) {
				t.Errorf("the dry run shows nothing, but responses change from %q to %q", before.responses(), after.responses())
			}
			if _, err := reloaded.reload(edited + onBusyPort); err == nil || !strings.Contains(err.Error(), "in use") {
				t.Fatalf("a reload with a busy port: %v", err)
			}
			reloaded.awaitEqual(before, "after a rejected reload")

			changed := reloaded.mustReload(edited)
			for _, line := range preview {
				if !slices.Contains(changed, line) {
					t.Errorf("the dry run says %q, but the reload %q", line, changed)
				}
			}
			reloaded.awaitEqual(after, "after the edit")

			reloaded.mustReload(twinConfig)
			reloaded.awaitEqual(before, "after the edit was undone")
		})
	}
}

func TestAHeaderLimitWaitsForARestart(t *testing.T) {
	t.Parallel()
	const (
		added   = twinConfig + `- {name: late, address: "unix://$OWN/l", mode: single, cluster: prod}`
		waiting = "waiting for a restart: listeners[].maxHeaderBytes"
	)
	w := startTwin(t, newTwinFiles(t), twinConfig)
	for _, step := range []struct {
		name, from, to string
		waits          bool
	}{
		{"a reload adds the listener", "", "", false},
		{"its limit changes", "late,", "late, maxHeaderBytes: 4096,", true},
		{"it is also renamed", "late,", "later, maxHeaderBytes: 4096,", true},
		{"both are undone", "", "", false},
		{"it moves, with another limit", `/l",`, `/m", maxHeaderBytes: 4096,`, false},
	} {
		text := strings.Replace(added, step.from, step.to, 1)
		previewed := slices.Contains(w.preview(text), waiting)
		reported := slices.Contains(w.mustReload(text), waiting)
		listed := len(w.Daemon.Status().Config.NeedRestart) > 0
		if previewed != step.waits || reported != step.waits || listed != step.waits {
			t.Errorf("%s: dry run %t, reload %t, status %t, want %t", step.name, previewed, reported, listed, step.waits)
		}
	}
}

func TestSystemdsStateFileIsNoChange(t *testing.T) {
	directory := t.TempDir()
	t.Setenv("STATE_DIRECTORY", directory)
	w := startTwin(t, newTwinFiles(t), twinConfig+"stateFile: "+directory+"/state.json")
	if preview := w.preview(twinConfig); len(preview) > 0 {
		t.Errorf("the dry run says %q", preview)
	}
}
