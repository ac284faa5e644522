package identify

import (
	"context"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// fakeSSSD is getent and id of a system that finds names in any letter case. Carl (2001) and Dora
// (2002) are in the directory, and Lou (2003) is a local user in the directory's groups.
const fakeSSSD = `#!/bin/sh
read -r state < "${0%/*}/state"
case "$state $*" in
*" passwd 2003") echo lou:x:2003:3000:: ;;
"down -G -- lou" | "left -G -- lou") echo 3000 ;;
down*) exit 2 ;;
*" passwd "[Cc]arl@corp | *" passwd 2001") echo carl@corp:x:2001:3001:: ;;
*" passwd 2002") echo dora@corp:x:2002:3001:: ;;
*" group "[Ee]ng@corp | *" group 3001") echo eng@corp:x:3001: ;;
*" group "[Cc]ontractors@corp) echo contractors@corp:x:3002: ;;
*" -G -- dora@corp") echo 3001 3002 ;;
*" -G -- "*) echo 3000 3001 ;;
*" -Gnz -- "*) printf 'domain users\0eng@corp\0' ;;
*) exit 2 ;;
esac
`

// bastion keeps a Directory current, as the daemon does.
type bastion struct {
	t       *testing.T
	dir     string
	users   *Users
	current atomic.Pointer[Directory]
}

func onBastion(t *testing.T, test func(*testing.T, *bastion)) {
	dir := t.TempDir()
	for _, program := range []string{"getent", "id"} {
		if err := os.WriteFile(filepath.Join(dir, program), []byte(fakeSSSD), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	synctest.Test(t, func(t *testing.T) { test(t, &bastion{t: t, dir: dir, users: NewUsers()}) })
}

func (b *bastion) set(state string) {
	time.Sleep(time.Second)
	if err := os.WriteFile(filepath.Join(b.dir, "state"), []byte(state+"\n"), 0o600); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bastion) start(state string) *Directory {
	b.set(state)
	d, err := NewDirectory([]Client{
		{Name: "carl", Match: []Match{{UnixUser: "Carl@corp"}}},
		{Name: "outside", People: &People{}, PassesGroups: new(false), Match: []Match{{UnixGroup: "Contractors@corp"}, {UnixGroup: "mistyped"}}},
		{Name: "eng", People: &People{}, PassesGroups: new(true), Match: []Match{{UnixGroup: "3001"}}},
	}, Options{Users: b.users})
	if err != nil {
		b.t.Fatal(err)
	}
	b.current.Store(d)
	go b.users.Follow(b.t.Context(), b.current.Load, func() {
		next, _ := b.current.Load().Renewed(b.users)
		b.current.Store(next)
	})
	time.Sleep(time.Second)
	return d
}

// who returns a caller's name and groups, or "" if the caller is refused.
func (b *bastion) who(uid uint32) string {
	d := b.current.Load()
	i, err := d.Identify(b.t.Context(), request(b.t), local(uid), everything())
	if err != nil {
		return ""
	}
	i = d.For(b.t.Context(), i, "prod")
	groups, err := i.Groups(d, "")
	if err != nil {
		return ""
	}
	return strings.Join(append([]string{i.Name()}, groups...), ",")
}

func (b *bastion) want(uid uint32, names ...string) {
	b.t.Helper()
	if got := b.who(uid); !slices.Contains(names, got) {
		b.t.Errorf("at %s, uid %d is %q, want one of %q", time.Now().Format(time.TimeOnly), uid, got, names)
	}
}

const lou = "eng/lou,domain users,eng@corp"

func TestNamesMatchInEverySpellingThatTheSystemFinds(t *testing.T) {
	onBastion(t, func(t *testing.T, b *bastion) {
		d := b.start("up")
		b.want(2002, "outside/dora@corp")
		b.want(2003, lou)
		if absent := d.Absent(); len(absent) != 1 || !strings.Contains(absent[0].Warning, `unixGroup "mistyped"`) {
			t.Errorf("warnings: %q", absent)
		}
		for name, want := range map[string][]string{"Carl@corp": {"carl@corp", "Carl@corp"}, "2001": nil, "eve": nil} {
			if got, err := d.Spellings(t.Context(), name); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s is spelled %q, %v, want %q", name, got, err, want)
			}
		}
		carl, _ := d.Identify(t.Context(), request(t), local(2001), everything())
		if len(d.Revoked(map[string]revocable.Record{"eng/carl@corp": ""}).Of(&carl)) == 0 {
			t.Error("a revocation in the system's spelling misses Carl's own client")
		}
	})
}

func TestNobodyMatchesALaterClientAroundAnOutage(t *testing.T) {
	for uid, own := range map[uint32]string{2001: "carl", 2002: "outside/dora@corp"} {
		onBastion(t, func(_ *testing.T, b *bastion) {
			b.start("down")
			b.want(uid, "")
			time.Sleep(failedLookupTTL)
			b.set("up")
			b.want(uid, own, "") // Carl needs the renewed directory
			b.want(uid, own)
		})
		onBastion(t, func(t *testing.T, b *bastion) {
			// Slow lookups make the names expire one round before the caller does.
			for _, c := range []*nameCache{&b.users.users, &b.users.groups} {
				find := c.find
				c.find = func(ctx context.Context, name string) (a account, err error) {
					if a, err = find(ctx, name); err != nil && name != "mistyped" {
						time.Sleep(time.Millisecond)
					}
					return a, err
				}
			}
			d := b.start("up")
			if _, err := d.Operator(t.Context(), uid); err != nil {
				t.Fatal(err)
			}
			b.set("down")
			for start := time.Now(); time.Since(start) < staleLookupTTL+2*userInterval; time.Sleep(10 * time.Second) {
				if d.NamesOfUser(uid); time.Since(start) < staleLookupTTL-userInterval {
					b.want(uid, own)
				} else {
					b.want(uid, own, "")
				}
			}
			b.want(uid, "")
		})
	}
}

func TestALocalUserKeepsTheGroupsOfADirectoryThatIsDown(t *testing.T) {
	for state, minutes := range map[string]int{"down": 5, "left": 0} {
		onBastion(t, func(_ *testing.T, b *bastion) {
			b.start("up")
			b.want(2003, lou)
			b.set(state)
			for range minutes {
				time.Sleep(time.Minute)
				b.want(2003, lou)
			}
			time.Sleep(userInterval)
			b.want(2003, "")
		})
	}
}

func TestRetriesOfUnresolvedNamesAreBoundedAndFailClosed(t *testing.T) {
	onBastion(t, func(t *testing.T, b *bastion) {
		fakeMembers(b.users, func(context.Context, uint32) (member, error) { return inGroups("ann", "3001"), nil })
		var lookups atomic.Int32
		var hangs atomic.Bool
		b.users.users.find = func(ctx context.Context, name string) (account, error) {
			if lookups.Add(1); hangs.Load() {
				<-ctx.Done()
				return account{}, errLookupTimeout
			}
			return account{}, user.UnknownUserError(name)
		}
		b.start("up")
		lookups.Store(0)
		var callers sync.WaitGroup
		for uid := range uint32(100) {
			time.Sleep(10 * time.Millisecond)
			callers.Go(func() { b.want(5000+uid, "eng/ann,3001") })
		}
		callers.Wait()
		if n := lookups.Load(); n == 0 || n > 1+int32(time.Second/retryInterval) {
			t.Errorf("100 new callers within a second have caused %d lookups", n)
		}
		hangs.Store(true)
		time.Sleep(time.Second)
		b.want(6000, "")
		time.Sleep(time.Minute)
		b.want(5000, "eng/ann,3001")
	})
}

func TestOnlyThoseWaitForTheNamesOfGroupsWhoseGrantPassesThem(t *testing.T) {
	for took, want := range map[time.Duration]string{13 * time.Second: lou, groupNamesTimeout + time.Second: ""} {
		onBastion(t, func(t *testing.T, b *bastion) {
			look := b.users.named.look
			b.users.named.look = func(ctx context.Context, uid uint32, last member) (member, error) {
				time.Sleep(took)
				return look(ctx, uid, last)
			}
			b.start("up")
			start := time.Now()
			if b.want(2002, "outside/dora@corp"); time.Since(start) > 0 {
				t.Errorf("Dora has waited for %v", time.Since(start))
			}
			b.want(2003, want)
		})
	}
}

func TestAnOpenStreamKeepsTheNamesOfItsGroups(t *testing.T) {
	onBastion(t, func(t *testing.T, b *bastion) {
		d := b.start("up")
		i, _ := d.Identify(t.Context(), request(t), local(2003), everything())
		i = d.For(t.Context(), i, "prod")
		for range 6 {
			time.Sleep(time.Minute)
			if err := d.Review(&i, time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		if groups, err := i.Groups(d, ""); len(groups) != 2 {
			t.Errorf("groups %q, %v", groups, err)
		}
	})
}

func TestALocalGroupStopsMatchingAtTheNextRefresh(t *testing.T) {
	for name, c := range map[string]struct {
		who, before, after, state string
	}{
		"deleted":                {"outside/lou", "mistyped:x:3001:lou\n", "", "down"},
		"deleted, matched by ID": {lou, "local:x:3001:lou\n", "", "down"},
		"a primary group":        {"outside/lou", "mistyped:x:3000:\n", "", "left"},
		"renamed":                {"outside/lou", "mistyped:x:3000:\n", "other:x:3000:\n", "left"},
	} {
		t.Run(name, func(t *testing.T) {
			defer func(old string) { groupFile = old }(groupFile)
			groupFile = filepath.Join(t.TempDir(), "group")
			onBastion(t, func(_ *testing.T, b *bastion) {
				os.WriteFile(groupFile, []byte(c.before), 0o600)
				b.start("up")
				b.want(2003, c.who)
				os.WriteFile(groupFile, []byte(c.after), 0o600)
				b.set(c.state)
				time.Sleep(userInterval)
				b.want(2003, "")
			})
		})
	}
}
