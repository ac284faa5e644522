package decision

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/gossip"
)

// putFile replaces a state file with one of this host that has the given age.
func putFile(t *testing.T, path string, age time.Duration, state State) {
	t.Helper()
	state.Version = 1
	state.Recorded = time.Now().Add(-age)
	if state.Host == "" {
		state.Host, _ = os.Hostname()
	}
	raw, err := json.Marshal(state)
	must(t, err)
	must(t, os.WriteFile(path+".next", raw, 0o600))
	must(t, os.Rename(path+".next", path))
}

func TestWhichRevocationsOfABackupAreAdopted(t *testing.T) {
	type ends = map[string]time.Time
	soon := time.Now().Add(time.Hour).Truncate(time.Second).UTC()
	aboutAnn := func(on bool, counter uint64) []gossip.Decision {
		return []gossip.Decision{{Kind: gossip.Revoke, Target: gossip.ClientID("ann"), Name: "ann", On: on, Counter: counter, By: "b"}}
	}
	backup := State{Revoked: []Revocation{{Client: "ann"}, {Client: "old", Until: time.Unix(1, 0)}}, Mesh: aboutAnn(true, 5)}
	for name, c := range map[string]struct {
		initial    *State // nil: the file was lost
		initialAge time.Duration
		host       string
		before     func(*Store) error
		want       ends
	}{
		"the file was lost":         {want: ends{"ann": {}}},
		"it is of another machine":  {host: "former", want: ends{"ann": {}}},
		"the process has saved":     {before: func(s *Store) error { return s.Revoke("cid", soon, "") }, want: ends{"ann": {}, "cid": soon}},
		"she was lifted since":      {before: func(s *Store) error { return errors.Join(s.Revoke("ann", soon, ""), s.Unrevoke("ann")) }, want: ends{}},
		"she was revoked since":     {before: func(s *Store) error { return s.Revoke("ann", soon, "") }, want: ends{"ann": soon}},
		"a peer has lifted since":   {initial: &State{Mesh: aboutAnn(false, 6)}, initialAge: 2 * time.Hour, want: ends{}},
		"a peer had lifted before":  {initial: &State{Mesh: aboutAnn(false, 4)}, initialAge: 2 * time.Hour, want: ends{"ann": {}}},
		"the first file was newer":  {initial: &State{}, initialAge: time.Minute, want: ends{}},
		"the first file ends early": {initial: &State{Revoked: []Revocation{{Client: "ann", Until: soon}, {Client: "cid"}}}, initialAge: 2 * time.Hour, want: ends{"ann": {}, "cid": {}}},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "state.json")
			if c.initial != nil {
				putFile(t, path, c.initialAge, *c.initial)
			}
			s := openStore(t, path)
			if c.before != nil {
				must(t, c.before(s))
			}
			backup.Host = c.host
			putFile(t, path, time.Hour, backup)
			must(t, s.Revoke("bob", time.Time{}, ""))
			c.want["bob"] = time.Time{}
			for _, store := range []*Store{s, openStore(t, path)} {
				if diff := cmp.Diff(c.want, store.Revocations()); diff != "" {
					t.Errorf("revoked (-want +got):\n%s", diff)
				}
				if _, want := c.want["ann"]; store.IsRevoked("ann") != want {
					t.Errorf("IsRevoked() = %t", !want)
				}
			}
		})
	}
}

func TestABackgroundWriteDoesNotOverwriteABackup(t *testing.T) {
	s := openStore(t, filepath.Join(t.TempDir(), "state.json"))
	putFile(t, s.path, time.Hour, State{Revoked: []Revocation{{Client: "ann"}}})
	s.KeepNotices([]byte("[]"))
	if err := s.Flush(); !errors.Is(err, errNewBackup) || !s.HasBackup() {
		t.Fatalf("Flush() = %v, want it to leave the backup", err)
	}
	s.AdoptBackup()
	if _, err := s.Keep(); err != nil || s.HasBackup() || !openStore(t, s.path).IsRevoked("ann") {
		t.Errorf("Keep() = %v, want the backup's revocation saved", err)
	}
}

func TestTheDroppedDecisionsOfABackupAreLogged(t *testing.T) {
	s := openStore(t, filepath.Join(t.TempDir(), "state.json"))
	core, logs := observer.New(zap.WarnLevel)
	s.log = zap.New(core)
	putFile(t, s.path, time.Hour, State{
		Revoked: []Revocation{{Client: "ann"}, {Client: "bob"}},
		Drained: []Drain{{Cluster: "prod", Upstream: "a"}}, HostDrained: time.Now(),
		Pending: []gossip.Decision{{Kind: gossip.Grant, Target: "t", Name: "cid", On: true, Request: "r1", Until: time.Now().Add(time.Hour)}},
	})
	must(t, s.Unrevoke("bob"))
	lines := logs.FilterMessageSnippet("dropped").All()
	if len(lines) != 1 {
		t.Fatalf("the log has %v, want one line about what was dropped", logs.All())
	}
	want := map[string]any{"revocations": []any{"bob"}, "drains": []any{"prod a", "this host"}, "requests": []any{"r1"}}
	if diff := cmp.Diff(want, lines[0].ContextMap()); diff != "" {
		t.Error(diff)
	}
}
