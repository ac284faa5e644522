package identify

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// directoryService is a getent(1) that knows the users of a file alone.
type directoryService struct {
	t    *testing.T
	file string
}

func newDirectoryService(t *testing.T) directoryService {
	t.Helper()
	dir := t.TempDir()
	s := directoryService{t, filepath.Join(dir, "passwd")}
	script := fmt.Sprintf(`#!/bin/sh
[ -e %[1]s ] || exit 3
while IFS=: read -r name x uid rest; do
	if [ "$name" = "$2" ] || [ "$uid" = "$2" ]; then echo "$name:x:$uid:$rest"; exit 0; fi
done < %[1]s
exit 2
`, s.file)
	if err := os.WriteFile(filepath.Join(dir, "getent"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return s
}

// has sets the users, each as "name:uid"; down has getent fail.
func (s directoryService) has(users ...string) {
	s.t.Helper()
	var b strings.Builder
	for _, u := range users {
		name, uid, _ := strings.Cut(u, ":")
		fmt.Fprintf(&b, "%s:x:%s:20000::/home:/bin/sh\n", name, uid)
	}
	if err := os.WriteFile(s.file, []byte(b.String()), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s directoryService) down() {
	s.t.Helper()
	if err := os.Remove(s.file); err != nil {
		s.t.Fatal(err)
	}
}

// TestUsersAreFollowed goes through what becomes of users of SSSD and LDAP while
// kuberelay runs.
func TestUsersAreFollowed(t *testing.T) {
	service := newDirectoryService(t)
	service.has("ldap-alice:20001", "ldap-bob:20002")
	synctest.Test(t, func(t *testing.T) {
		users := NewUsers()
		d, err := NewDirectory([]Client{
			{Name: "alice", Match: []Match{{UnixUser: "ldap-alice"}}},
			{Name: "bob", Match: []Match{{UnixUser: "ldap-bob"}}},
			{Name: "carol", Match: []Match{{UnixUser: "ldap-carol"}}},
			{Name: "dave", Match: []Match{{UID: new(uint32(20004))}}},
		}, Options{Users: users})
		if err != nil {
			t.Fatal(err)
		}
		first := d
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var mu sync.Mutex
		var changes []string // guarded by mu, as d is
		go users.Follow(ctx, func() *Directory { return first }, func() {
			mu.Lock()
			defer mu.Unlock()
			var more []string
			d, more = d.Renewed(users)
			changes = append(changes, more...)
		})
		synctest.Wait()
		for _, step := range []struct {
			name  string
			do    func()
			after time.Duration
			want  string // the clients of 20001 to 20005
			says  string
		}{
			{"at first", func() {}, 0, "alice bob - dave -", ""},
			{"nothing has changed", func() {}, time.Minute, "alice bob - dave -", ""},
			{"a user appears", func() { service.has("ldap-alice:20001", "ldap-bob:20002", "ldap-carol:20003") }, time.Minute, "alice bob carol dave -", "user ldap-carol has uid 20003"},
			{"a user gets another uid", func() { service.has("ldap-alice:20005", "ldap-bob:20002", "ldap-carol:20003") }, time.Minute, "- bob carol dave alice", "user ldap-alice has uid 20005"},
			{"the service is down for a while", service.down, 4 * time.Minute, "- bob carol dave alice", ""},
			{"it stays down", func() {}, 2 * time.Minute, "- - - dave -", "user ldap-bob no longer has uid 20002: getent passwd: exit status 3"},
			{"it is back", func() { service.has("ldap-alice:20001", "ldap-bob:20002") }, time.Minute, "alice bob - dave -", "user ldap-bob has uid 20002"},
			{"a user is gone", func() { service.has("ldap-alice:20001") }, time.Minute, "alice bob - dave -", ""},
			{"somebody else has the uid", func() { service.has("ldap-alice:20001", "ldap-eve:20002") }, time.Minute, "alice - - dave -", "the uid now belongs to ldap-eve"},
			{"a uid is another client's", func() { service.has("ldap-alice:20004", "ldap-bob:20002") }, time.Minute, "- bob - - -", "uid 20004 belongs to client dave and to client alice: it identifies neither"},
			{"a user becomes root", func() { service.has("ldap-alice:0") }, 6 * time.Minute, "- - - dave -", "user ldap-alice has uid 0"},
		} {
			step.do()
			synctest.Sleep(step.after)
			mu.Lock()
			if got := clientsOf(t, d, 20001, 20002, 20003, 20004, 20005); got != step.want {
				t.Errorf("%s: clients %q, want %q", step.name, got, step.want)
			}
			if said := strings.Join(changes, "\n"); !strings.Contains(said, step.says) || step.says == "" && said != "" {
				t.Errorf("%s: changes %q, want %q", step.name, said, step.says)
			}
			changes = nil
			mu.Unlock()
		}
		if got := clientsOf(t, first, 20001, 20002, 20003, 20004, 20005); got != "alice bob - dave -" {
			t.Errorf("the first directory has changed: %q", got)
		}
		if d.uids[0] != nil {
			t.Error("root is a client")
		}
	})
}

// clientsOf names the clients that uids identify.
func clientsOf(t *testing.T, d *Directory, uids ...uint32) string {
	var names []string
	for _, uid := range uids {
		i, err := d.Identify(t.Context(), request(t), &Peer{UIDKnown: true, UID: uid, Loopback: true}, NewAccepted([]Method{UID}))
		if err != nil {
			i.Client = "-"
		}
		names = append(names, i.Client)
	}
	return strings.Join(names, " ")
}

// A reload looks up its users while the configuration before it is still in force.
func TestUsersOfTheNextConfigurationAreNotForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		users := NewUsers()
		users.users.find = func(context.Context, string) (account, error) { return account{id: 20001}, nil }
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		before := &Directory{users: []userMatch{{name: "before"}}}
		go users.Follow(ctx, func() *Directory { return before }, func() {})
		time.Sleep(userInterval - time.Second)
		next, err := NewDirectory([]Client{{Name: "alice", Match: []Match{{UnixUser: "ldap-alice"}}}}, Options{Users: users})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if next, changes := next.Renewed(users); clientsOf(t, next, 20001) != "alice" {
			t.Errorf("alice is not recognised any more: %q", changes)
		}
		time.Sleep(2 * staleLookupTTL)
		if uid, err := users.Lookup("ldap-alice"); err == nil {
			t.Errorf("a name that no configuration has is still known, as uid %d", uid)
		}
	})
}

// The lookups of a reload and those of every half minute may overlap.
func TestTheLatestLookupCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		users := NewUsers()
		var lookups atomic.Uint32
		users.users.find = func(context.Context, string) (account, error) {
			n := lookups.Add(1)
			if n == 1 {
				time.Sleep(5 * time.Second)
			}
			return account{id: 20000 + n}, nil
		}
		go users.Refresh(t.Context(), []string{"alice"})
		time.Sleep(time.Second)
		users.Refresh(t.Context(), []string{"alice"})
		time.Sleep(10 * time.Second)
		if uid, err := users.Lookup("alice"); uid != 20002 || err != nil {
			t.Errorf("uid %d, %v, want 20002, which was asked for last", uid, err)
		}
	})
}
