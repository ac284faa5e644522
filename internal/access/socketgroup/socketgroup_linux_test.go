package socketgroup

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

const olga, nagios = 54001, 54009

// system is a user database in which Olga is in the socket's group.
type system struct {
	*Group
	logs    *observer.ObservedLogs
	lookups atomic.Int32
	hangs   atomic.Bool
	left    atomic.Bool // Olga has left the group
}

func newSystem(t *testing.T) *system {
	core, logs := observer.New(zap.WarnLevel)
	s := &system{Group: New(t.Context(), t.TempDir(), zap.New(core)), logs: logs}
	_, gid, _ := fileperm.Owner(s.socket)
	s.groupsOf = func(ctx context.Context, uid uint32) ([]uint32, error) {
		s.lookups.Add(1)
		if s.hangs.Load() {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		if uid == olga && !s.left.Load() {
			return []uint32{uint32(gid) + 1, uint32(gid)}, nil
		}
		return []uint32{uint32(gid) + 1}, nil
	}
	return s
}

func TestAUserIsLookedUpOnceInHalfAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSystem(t)
		for range 20 {
			if !s.Has(t.Context(), olga) || s.Has(t.Context(), nagios) {
				t.Fatal("want only Olga in the group")
			}
		}
		if n := s.lookups.Load(); n != 2 {
			t.Errorf("%d lookups, want 2", n)
		}
		s.left.Store(true)
		time.Sleep(lookupTTL)
		if s.Has(t.Context(), olga) {
			t.Error("Olga is still in the group that she has left")
		}
	})
}

func TestADirectoryThatHangsDelaysOneRequestByASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSystem(t)
		s.Has(t.Context(), olga)
		s.hangs.Store(true)
		time.Sleep(lookupTTL)
		start := time.Now()
		for range 3 {
			if !s.Has(t.Context(), olga) {
				t.Error("Olga's last result does not count during her next lookup")
			}
		}
		if waited := time.Since(start); waited != time.Second {
			t.Errorf("waited for %v", waited)
		}
		synctest.Sleep(lookupTimeout)
		if s.Has(t.Context(), olga) || s.logs.Len() != 1 {
			t.Errorf("after a failed lookup, want no member and one warning; got %v", s.logs.All())
		}
	})
}

func TestManyUsersCauseFewLookups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSystem(t)
		for uid := range uint32(10 * maxUsers) {
			s.Has(t.Context(), uid)
		}
		if n := s.lookups.Load(); n != maxUsers || s.logs.Len() != 1 {
			t.Errorf("%d lookups and %d warnings, want %d and 1", n, s.logs.Len(), maxUsers)
		}
		time.Sleep(lookupTTL + lookupTimeout)
		if !s.Has(t.Context(), olga) {
			t.Error("the cache is still full")
		}
	})
}

func TestAPanicInALookupDelaysNobody(t *testing.T) {
	plant.At(t, "lookup of operators")
	synctest.Test(t, func(t *testing.T) {
		s := newSystem(t)
		start := time.Now()
		if has := s.Has(t.Context(), olga); has || time.Since(start) > 0 {
			t.Errorf("after %v, Olga is in the group: %t", time.Since(start), has)
		}
	})
}

func TestAMissingSocketHasNoGroup(t *testing.T) {
	s := newSystem(t)
	s.socket = ""
	if s.Has(t.Context(), olga) {
		t.Error("Olga is in the group")
	}
}

func TestTheGroupsComeFromADirectory(t *testing.T) {
	dir := t.TempDir()
	script := "#!/bin/sh\ncase $* in 'passwd 54001') echo olga:x:54001:7::/:/bin/sh;; '-G -- olga') echo 7 8;; *) exit 2;; esac\n"
	for _, program := range []string{"getent", "id"} {
		if err := os.WriteFile(filepath.Join(dir, program), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	for uid, want := range map[uint32][]uint32{olga: {7, 8}, nagios: nil} {
		if got, err := groupsOf(t.Context(), uid); err != nil || !slices.Equal(got, want) {
			t.Errorf("uid %d is in %v, %v, want %v", uid, got, err, want)
		}
	}
}
