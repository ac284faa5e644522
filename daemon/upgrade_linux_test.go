package daemon_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// released has files of kuberelay v0.1.0.
//
// That release wrote NAME.state.json while it served NAME.yaml on the host bastion-1, without and
// with a peer: an operator drained a server, revoked carol and dev/ann, and approved a request of
// alice and one of bob, who needs two approvals. NAME.settings is what that release read from
// NAME.yaml, in the form of [settings].
const released = "testdata/v0.1.0"

func readReleased(t *testing.T, name string) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(released, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// settings lists the values that are set in the exported fields below v, as "path = value".
func settings(path string, v reflect.Value) (lines []string) {
	switch kind := v.Kind(); {
	case v.IsZero(), kind == reflect.Func:
	case kind == reflect.Pointer:
		return settings(path, v.Elem())
	case kind == reflect.Slice:
		for i := range v.Len() {
			lines = append(lines, settings(fmt.Sprintf("%s[%d]", path, i), v.Index(i))...)
		}
	case kind == reflect.Struct && v.Type() != reflect.TypeFor[time.Time]():
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() {
				lines = append(lines, settings(path+"."+f.Name, v.Field(i))...)
			}
		}
	default:
		return []string{fmt.Sprintf("%s = %v", path, v)}
	}
	return lines
}

func TestAConfigurationOfAnEarlierReleaseMeansTheSame(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"example", "gossip"} {
		cfg, err := config.Parse([]byte(readReleased(t, name+".yaml")), name+".yaml")
		if err != nil {
			t.Fatal(err)
		}
		have := settings("", reflect.ValueOf(cfg))
		for want := range strings.Lines(readReleased(t, name+".settings")) {
			if !slices.Contains(have, strings.TrimSuffix(want, "\n")) {
				t.Errorf("%s.yaml no longer has %s", name, want)
			}
		}
	}
}

// installReleased copies a configuration and its state file to a new directory, as files of this
// host: a daemon takes no grants from another host's state file.
func installReleased(t *testing.T, name string) *config.Configuration {
	t.Helper()
	dir := t.TempDir()
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	here := strings.NewReplacer("/tmp/kuberelay-v0.1.0", dir, `"host": "bastion-1"`, `"host": `+strconv.Quote(host))
	for file, content := range map[string]string{
		"kuberelay.yaml": readReleased(t, name+".yaml"), "state.json": readReleased(t, name+".state.json"),
		"prod.kubeconfig": readReleased(t, "prod.kubeconfig"), "prod.token": "not-a-secret", "key": gossip.NewKey(),
	} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(here.Replace(content)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := config.Load(filepath.Join(dir, "kuberelay.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestAStateFileOfAnEarlierReleaseOpensWhole(t *testing.T) {
	t.Parallel()
	for name, want := range map[string][]string{
		"alone": {
			"127.0.0.1:16444 is drained",
			"alice e9aa0344ca: all at prod until 2026-12-26T09:34:00Z, pending for \"\", approved by [root] of 1: ticket of alice",
			"bob e572c0008f: all at prod until 2026-12-27T07:34:00Z, pending for \"2h\", approved by [root] of 2: ticket of bob",
			"carol is revoked until 0001-01-01T00:00:00Z",
			"dev/ann is revoked until 2026-12-28T07:33:59Z",
		},
		"gossip": {
			"127.0.0.1:16444 is drained",
			"alice 0c9333bc98: all at prod until 2026-12-26T09:34:09Z, pending for \"\", approved by [root] of 1: ticket of alice",
			"bob cece6baea0: all at prod until 2026-12-27T07:34:09Z, pending for \"2h\", approved by [root] of 2: ticket of bob",
			"carol is revoked until 0001-01-01T00:00:00Z",
			"dev/ann is revoked until 2026-12-28T07:34:09Z",
		},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := installReleased(t, name)
			state, err := decision.ReadState(cfg.StateFile)
			if err != nil {
				t.Fatal(err)
			}
			wantNothingLost(t, cfg.StateFile, state)
			synctest.Test(t, func(t *testing.T) {
				<-time.After(time.Until(state.Recorded) + time.Minute) // the simulated time of the upgrade
				d := testdaemon.NewDaemon(t, cfg)
				defer testdaemon.Stop(t, d)
				if diff := cmp.Diff(want, decisionsOf(d.Status())); diff != "" {
					t.Errorf("(-want +got):\n%s", diff)
				}
			})
		})
	}
}

// wantNothingLost fails unless a state, written again, has all that its file has.
func wantNothingLost(t *testing.T, file string, state decision.State) {
	t.Helper()
	var read, written any
	raw, err := os.ReadFile(file)
	again, _ := json.Marshal(state)
	if err := errors.Join(err, json.Unmarshal(raw, &read), json.Unmarshal(again, &written)); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(read, written); diff != "" {
		t.Errorf("(-read +written again):\n%s", diff)
	}
}

// decisionsOf describes the drains, grants and revocations of a status, sorted.
func decisionsOf(s admin.Status) (all []string) {
	for _, u := range s.Clusters[0].Upstreams {
		if u.Draining {
			all = append(all, u.ID+" is drained")
		}
	}
	for _, g := range s.Grants {
		all = append(all, fmt.Sprintf("%s %s: %s at %s until %s, pending for %q, approved by %s of %d: %s",
			g.Client, g.Request, g.Policy, g.Cluster, g.Until.UTC().Format(time.RFC3339), g.For, g.ApprovedBy, g.Approvals, g.Reason))
	}
	for _, c := range s.Clients {
		if c.Revoked {
			all = append(all, c.Name+" is revoked until "+c.RevokedUntil.UTC().Format(time.RFC3339))
		}
	}
	slices.Sort(all)
	return all
}
