package identify

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
)

// teamGetent knows ldap-N, also as LDAP-N and CORP\N, and logs each of its runs. Its %s is what it does
// after a key that it does not find: glibc's continues.
const teamGetent = `#!/bin/sh
echo "$#" >> "$0.log"
[ $# -gt 1 ] || echo everybody:x:1:1:::
shift
status=0
for key; do
	case $key in
	-*) exit 64 ;;
	ldap-* | LDAP-* | 'CORP\'*) n=${key#?????}; echo "ldap-$n:*:$((20000 + n)):100::/:/bin/sh" ;;
	alias) echo 'twin:*:30001:100::/:/bin/sh' ;; # but twin is not found
	unprintable) ;;
	two-lines) printf 'two-lines:*:30002:100:\ntwin:*:30003:100::/:/bin/sh\n' ;;
	garbled) echo garbled ;;
	crash) printf 'crash:*:3'; exit 1 ;;
	*) status=2; %s ;;
	esac
done
exit $status
`

// installTeamGetent returns a func that counts the runs of getent since its last call.
func installTeamGetent(t *testing.T, afterMissingKey string) (runs func() int) {
	program := filepath.Join(t.TempDir(), "getent")
	if err := os.WriteFile(program, fmt.Appendf(nil, teamGetent, afterMissingKey), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Dir(program))
	return func() int {
		log, _ := os.ReadFile(program + ".log")
		os.Remove(program + ".log")
		return strings.Count(string(log), "\n")
	}
}

func TestALargeTeamNeedsFewProcesses(t *testing.T) {
	for name, c := range map[string]struct {
		prefix       string
		missing      int
		first, later int // runs of getent
	}{
		"all users exist":                  {"ldap-", 0, 8, 8},
		"the system prints other names":    {`CORP\`, 0, 8, 8},
		"a user of each batch has left":    {"LDAP-", 8, 2*8 + 8, 8 + 8},
		"other names, and a user has left": {`CORP\`, 1, 8 + 63, 8 + 1},
	} {
		t.Run(name, func(t *testing.T) {
			runs := installTeamGetent(t, "continue")
			names := make([]string, 500)
			for i := range names {
				names[i] = fmt.Sprint(c.prefix, i)
			}
			for i := range c.missing {
				names[63*i] = fmt.Sprint("gone-", i)
			}
			users := NewUsers()
			// The simulated clock stands still while a program runs, so no batch times out on a busy machine.
			synctest.Test(t, func(t *testing.T) {
				for _, want := range []int{c.first, c.later} {
					users.Refresh(t.Context(), names)
					if got := runs(); got != want {
						t.Errorf("getent ran %d times, want %d", got, want)
					}
					for i, name := range names {
						uid, err := users.Lookup(name)
						if gone := strings.HasPrefix(name, "gone-"); gone != isNotFound(err) || !gone && uid != uint32(20000+i) {
							t.Fatalf("%s has uid %d, %v", name, uid, err)
						}
					}
				}
			})
		})
	}
}

func TestABatchFindsOnlyWhatSingleLookupsFind(t *testing.T) {
	// A getent either refuses a record with a line break in a field, as glibc's does, or prints it as it is.
	for _, c := range []struct{ afterMissingKey, malformed string }{
		{"continue", "unprintable"}, {"continue", "two-lines"}, {"break", "two-lines"},
	} {
		installTeamGetent(t, c.afterMissingKey)
		odd := []string{"root", "gone", "alias", "twin", c.malformed, "garbled", "crash", "-s", "", `CORP\7`, "ldap-1"}
		single := make(map[string]account)
		for _, name := range append(odd, "ldap-2") {
			if a, err := findUser(t.Context(), name); err == nil {
				single[name] = a
			}
		}
		for _, first := range odd {
			for _, second := range odd {
				batch := []string{first, "ldap-2", second}
				for name, got := range findUsers(t.Context(), batch) {
					if want, found := single[name]; !found || got != want {
						t.Errorf("%s: in %q, %s is %+v, and alone %+v", c.afterMissingKey, batch, name, got, want)
					}
				}
			}
		}
	}
}

func TestABatchOfLocalUsersRunsNoProgram(t *testing.T) {
	runs := installTeamGetent(t, "continue")
	found := findUsers(t.Context(), []string{"root", "-s"})
	if n := runs(); n != 0 || len(found) != 1 || found["root"].name != "root" {
		t.Errorf("found %+v, with %d runs of getent", found, n)
	}
}

func TestABatchWithTheSystemsGetent(t *testing.T) {
	keys := []string{"nobody", "root", "nobody"}
	want := make(map[string]account)
	for _, key := range keys {
		a, err := findSystemUser(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		want[key] = a
	}
	if diff := cmp.Diff(want, findSystemUsers(t.Context(), keys), cmp.AllowUnexported(account{})); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if found := findUsers(t.Context(), []string{"no-such-user", "0", "65534"}); len(found) > 0 {
		t.Errorf("found %+v, although nobody has these names", found)
	}
}
