package decision

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

func TestADamagedRecordDoesNotCostItsRevocation(t *testing.T) {
	for _, covers := range []string{`7`, `{"a":[]}`, `null`, `"token: %zz passkey:1"`} {
		path := filepath.Join(t.TempDir(), "state.json")
		text := `{"version":1,"revoked":[{"client":"ann","covers":` + covers + `}],"mesh":[{"kind":"revoke","covers":` + covers + `}]}`
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := Open(path, zap.NewNop(), stall.Subject{})
		if err != nil || !s.IsRevoked("ann") || len(s.RecordOf("ann").Entries()) > 0 {
			t.Errorf("%s: %v", covers, err)
		}
	}
}

func TestARecordGrowsUntilItsRevocationIsLifted(t *testing.T) {
	s, err := Open("", zap.NewNop(), stall.Subject{})
	if err != nil {
		t.Fatal(err)
	}
	revoke := func(covers, want revocable.Record) {
		t.Helper()
		if err := s.RevokeAll([]Revocation{{Client: "ci", Covers: covers}}); err != nil {
			t.Fatal(err)
		}
		if got, sent := s.RecordOf("ci"), s.Snapshot().Pending[0].Covers; got != want || sent != want {
			t.Errorf("the record is %q, and is sent as %q; want %q", got, sent, want)
		}
	}
	revoke("token:a complete", "token:a complete")
	revoke("token:b complete", "token:b complete token:a")
	if err := s.Unrevoke("ci"); err != nil {
		t.Fatal(err)
	}
	revoke("token:c complete", "token:c complete")

	before := s.Snapshot()
	s.AddToRecords(map[string]revocable.Record{"ci": "token:d", "unrevoked": "token:e"})
	if after := s.Snapshot(); len(after.Since(before, time.Now())) > 0 || len(after.RecordedSince(before)) != 1 || len(after.Revoked) != 1 {
		t.Errorf("a longer record has led to %+v", after)
	}
}

func TestABackupAddsToTheRecordOfARevokedName(t *testing.T) {
	s := State{Revoked: []Revocation{{Client: "ci", Covers: "token:a"}}}
	s.adopt(&State{Revoked: []Revocation{{Client: "ci", Covers: "token:b"}}}, nil, time.Now())
	if got := s.Records()["ci"]; got != "token:a token:b" {
		t.Errorf("the record is %q", got)
	}
}

func TestTheRecordOfAnExpiredRevocationDoesNotJoinTheNext(t *testing.T) {
	now := time.Now()
	s := State{
		Revoked: []Revocation{{Client: "ci", Until: now, Covers: "token:a complete"}},
		Mesh:    []gossip.Decision{Revocation{Client: "ci", Covers: "token:b complete"}.decision()},
	}
	if shared := s.ShareRecords(s.Mesh, now); len(shared) > 0 {
		t.Errorf("the peers get %+v", shared)
	}
	s.follow(new(Known), now)
	if got := s.Records()["ci"]; got != "token:b complete" {
		t.Errorf("the record is %q", got)
	}
}
