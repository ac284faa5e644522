package identify

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// fakeSwitch is glibc's getent and GNU id of a system that has the sources in the file order. It logs its runs.
const fakeSwitch = `#!/bin/sh
cd "${0%/*}"; echo "$*" >> runs; read -r order < order; status=0
record() { # database, name or id, key
	for source in $order; do
		while IFS=: read -r name x id rest; do
			if [ "$2" = name -a "$name" = "$3" ] || [ "$2" = id -a "$id" = "$3" ]; then return 0; fi
		done < $source.$1
	done
	return 1
}
case $1 in
-u) shift 2; for key; do if record passwd name $key || record passwd id $key; then echo $id; else status=1; fi; done ;;
-G) echo 900; for source in $order; do
		while IFS=: read -r name x id members; do case ,$members, in *,$3,*) echo $id ;; esac; done < $source.group
	done ;;
*) database=$1; shift; for key; do
		case $key in *[!0-9]*) by=name ;; *) by=id ;; esac
		if record $database $by $key; then echo $name:x:$id:$rest; else status=2; fi
	done ;;
esac
exit $status
`

// The uids of [databases]. The user daemon is also in the real /etc/passwd, which package user reads.
const (
	localDaemon     = 1
	localCarl       = 61003
	localAdmin      = 61004
	directoryDaemon = 710001
	directoryAnn    = 710002
	administrator   = 710007
	colleague       = 710452
)

var databases = map[string]string{
	"files.passwd": "daemon:x:1:900::/:\ncarl:x:61003:900::/:\nadmin:x:61004:900::/:\n",
	"files.group":  "everybody:x:900:\ncrew:x:901:carl\nlocal-ops:x:902:carl,admin\n",
	"sss.passwd":   "daemon:x:710001:900::/:\nann:x:710002:900::/:\n710452:x:710007:900::/:\n733019:x:710452:900::/:\n",
	"sss.group":    "crew:x:700100:ann\nops:x:700101:ann,daemon,733019\ninterns:x:700102:carl\nlate:x:700103:admin\n",
}

func onSwitch(t *testing.T, test func(*testing.T, *bastion)) {
	dir := t.TempDir()
	b := &bastion{t: t, dir: dir}
	for name, text := range databases {
		b.write(name, text)
	}
	b.write("getent", fakeSwitch)
	b.write("id", fakeSwitch)
	t.Setenv("PATH", dir)
	defer func(users, groups string) { userFile, groupFile = users, groups }(userFile, groupFile)
	userFile = filepath.Join(dir, "files.passwd")
	groupFile = filepath.Join(dir, "files.group")
	synctest.Test(t, func(t *testing.T) { test(t, &bastion{t: t, dir: dir, users: NewUsers()}) })
}

func (b *bastion) write(name, text string) {
	if err := os.WriteFile(filepath.Join(b.dir, name), []byte(text), 0o755); err != nil {
		b.t.Fatal(err)
	}
}

// serve starts with one client for each match, named as in "unixUser=ann".
func (b *bastion) serve(order string, matches ...string) *Directory {
	b.write("order", order+"\n")
	var clients []Client
	for _, name := range matches {
		var m Match
		switch kind, value, _ := strings.Cut(name, "="); kind {
		case "unixUser":
			m.UnixUser = value
		case "unixGroup":
			m.UnixGroup = value
		default:
			uid, _ := numberIn(value)
			m.UID = &uid
		}
		c := Client{Name: name, Match: []Match{m}, PassesGroups: new(false)}
		if m.UnixGroup != "" {
			c.People = &People{}
		}
		clients = append(clients, c)
	}
	d, err := NewDirectory(clients, Options{Users: b.users})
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

// wantClient expects a caller's client, or "-" for a refusal.
func (b *bastion) wantClient(uid uint32, want ...string) {
	b.t.Helper()
	if got := clientsOf(b.t, b.current.Load(), uid); !slices.Contains(want, got) {
		b.t.Errorf("at %s, uid %d is %q, want one of %q", time.Now().Format(time.TimeOnly), uid, got, want)
	}
}

func TestANameMeansWhatTheSystemSays(t *testing.T) {
	for name, c := range map[string]struct {
		order   string
		matches []string
		want    map[uint32]string
	}{
		"digits are a name": {
			"files sss", []string{"unixUser=710452", "unixGroup=ops"},
			map[uint32]string{administrator: "unixUser=710452", colleague: "unixGroup=ops"},
		},
		"a uid that is written as a name gets no client": {
			"files sss", []string{"unixUser=710002", "unixGroup=ops"},
			map[uint32]string{directoryAnn: "-", colleague: "unixGroup=ops"},
		},
		"such a uid keeps a match of its own": {
			"files sss", []string{"unixUser=710002", "unixUser=ann"}, map[uint32]string{directoryAnn: "unixUser=ann"},
		},
		"a directory that comes first adds its namesakes": {
			"sss files", []string{"unixUser=daemon", "unixGroup=crew", "unixGroup=ops", "unixGroup=local-ops"},
			map[uint32]string{
				localDaemon: "unixUser=daemon", directoryDaemon: "unixUser=daemon",
				localCarl: "unixGroup=crew", directoryAnn: "unixGroup=crew",
			},
		},
		"a directory that comes last does not": {
			"files sss", []string{"unixUser=daemon", "unixGroup=crew"},
			map[uint32]string{localDaemon: "unixUser=daemon", directoryDaemon: "-", localCarl: "unixGroup=crew", directoryAnn: "-"},
		},
		"a match of the namesake's ID wins": {
			"sss files", []string{"unixUser=daemon", "uid=710001", "unixGroup=crew", "unixGroup=700100"},
			map[uint32]string{directoryDaemon: "uid=710001", directoryAnn: "unixGroup=700100", localCarl: "unixGroup=crew"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSwitch(t, func(_ *testing.T, b *bastion) {
				b.serve(c.order, c.matches...)
				for range 2 {
					for uid, want := range c.want {
						b.wantClient(uid, want)
					}
					time.Sleep(userInterval)
				}
			})
		})
	}
}

func TestAUIDThatIsWrittenAsANameIsExplained(t *testing.T) {
	onSwitch(t, func(t *testing.T, b *bastion) {
		d := b.serve("files sss", "unixUser=710002")
		_, err := d.Identify(t.Context(), request(t), local(directoryAnn), everything())
		for _, text := range []string{fmt.Sprint(err), fmt.Sprint(d.Absent())} {
			if !strings.Contains(text, "write uid: 710002") {
				t.Errorf("no advice in %s", text)
			}
		}
		if o, err := d.Operator(t.Context(), directoryAnn); err != nil || !d.MayBe(o, "unixUser=710002") {
			t.Errorf("the user may approve that client's requests: %v", err)
		}
		for name, want := range map[string][]string{"710452": {"710452"}, "710002": nil} {
			if got, err := d.Spellings(t.Context(), name); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s is spelled %q, %v, want %q", name, got, err, want)
			}
		}
	})
}

func TestNumericNamesAreLookedUpInBatches(t *testing.T) {
	for name, names := range map[string][]string{
		"all exist":               {"710452", "733019", "710002"},
		"id omits an unknown one": {"799999", "710452", "733019", "710002"},
	} {
		onSwitch(t, func(t *testing.T, b *bastion) {
			b.write("order", "files sss\n")
			found := findUsers(t.Context(), names)
			runs, _ := os.ReadFile(filepath.Join(b.dir, "runs"))
			if len(found) != 2 || found["710452"].id != administrator || found["733019"].id != colleague || strings.Count(string(runs), "\n") != 2 {
				t.Errorf("%s: found %+v with these runs:\n%s", name, found, runs)
			}
		})
	}
}

func TestARevocationCoversTheNamesakeOfAUser(t *testing.T) {
	for _, match := range []Match{{UnixUser: "daemon"}, {UID: new(uint32(directoryDaemon))}} {
		onSwitch(t, func(t *testing.T, b *bastion) {
			b.write("order", "sss files\n")
			d, err := NewDirectory([]Client{
				{Name: "own", Match: []Match{match}}, {Name: "ops", People: &People{}, Match: []Match{{UnixGroup: "ops"}}},
			}, Options{Users: b.users})
			if err != nil {
				t.Fatal(err)
			}
			revoked := d.Revoked(map[string]revocable.Record{"ops/daemon": ""})
			revoked.ResolveUsers(time.Second, func() {})
			synctest.Sleep(time.Second)
			i, err := d.Identify(t.Context(), request(t), local(directoryDaemon), everything())
			if err != nil || len(revoked.Of(&i)) == 0 {
				t.Errorf("with %+v, the revocation misses %+v, %v", match, i, err)
			}
		})
	}
}

func TestANamesakeThatAnOutageHasHiddenGetsNoLaterClient(t *testing.T) {
	onSwitch(t, func(_ *testing.T, b *bastion) {
		b.serve("files", "unixUser=daemon", "unixGroup=crew", "unixGroup=ops")
		b.wantClient(directoryAnn, "-")
		b.write("order", "sss files\n")
		time.Sleep(2 * failedLookupTTL)
		b.wantClient(directoryDaemon, "unixUser=daemon", "-") // needs the renewed directory
		b.wantClient(directoryDaemon, "unixUser=daemon")
	})
	onSwitch(t, func(_ *testing.T, b *bastion) {
		b.serve("files", "unixGroup=crew", "unixGroup=ops")
		b.write("order", "sss files\n")
		b.wantClient(directoryAnn, "unixGroup=crew")
	})
}

func TestADirectoryThatHangsDelaysLocalNamesByASecond(t *testing.T) {
	onSwitch(t, func(t *testing.T, b *bastion) {
		for _, n := range []*namesakes{b.users.userNamesakes, b.users.groupNamesakes} {
			n.findBatch = func(ctx context.Context, _ []string) map[string]account {
				<-ctx.Done()
				return nil
			}
		}
		start := time.Now()
		b.serve("sss files", "unixUser=daemon", "unixGroup=crew", "unixGroup=ops", "unixGroup=local-ops")
		b.wantClient(localDaemon, "unixUser=daemon")
		b.wantClient(localAdmin, "-") // she is in a group of the directory, which may be the namesake of crew
		if took := time.Since(start); took != 2*time.Second+lookupTimeout {
			t.Errorf("the start, a pause of a second and one lookup took %v", took)
		}
		b.wantClient(directoryAnn, "-")
	})
}

func TestALocalGroupsMemberDoesNotDependOnItsNamesake(t *testing.T) {
	onSwitch(t, func(_ *testing.T, b *bastion) {
		b.users.groupNamesakes.findBatch = func(ctx context.Context, _ []string) map[string]account {
			<-ctx.Done()
			return nil
		}
		b.serve("sss files", "unixGroup=local-ops")
		b.wantClient(localCarl, "unixGroup=local-ops")
	})
}

func TestALocalUserGetsNoLaterClientInALongOutage(t *testing.T) {
	for name, pause := range map[string]time.Duration{"the users keep calling": 2 * time.Minute, "the users are idle": 8 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			onSwitch(t, func(_ *testing.T, b *bastion) {
				b.serve("files sss", "unixGroup=interns", "unixGroup=local-ops", "unixGroup=late")
				b.wantClient(localCarl, "unixGroup=interns")
				b.wantClient(localAdmin, "unixGroup=local-ops")
				b.write("order", "files\n")
				for range 8 * time.Minute / pause {
					time.Sleep(pause)
					b.wantClient(localCarl, "unixGroup=interns", "-")
					b.wantClient(localAdmin, "unixGroup=local-ops")
				}
				b.wantClient(localCarl, "-")
				b.write("sss.group", "interns:x:700102:\n") // Carl has left the group
				b.write("order", "files sss\n")
				time.Sleep(userInterval)
				b.wantClient(localCarl, "unixGroup=local-ops")
			})
		})
	}
}

func TestADirectorysUserIsNotBoundToADeletedGroup(t *testing.T) {
	onSwitch(t, func(_ *testing.T, b *bastion) {
		b.write("files.group", "")
		b.serve("files sss", "unixGroup=crew", "unixGroup=ops")
		b.wantClient(directoryAnn, "unixGroup=crew")
		b.write("sss.group", "ops:x:700101:ann\n")
		for range 2 {
			time.Sleep(4 * time.Minute)
			b.wantClient(directoryAnn, "unixGroup=crew", "unixGroup=ops")
		}
		b.wantClient(directoryAnn, "unixGroup=ops")
	})
}
