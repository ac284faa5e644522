package accounts

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// directory is getent and id of a system whose directory service comes first, and has a user called root.
const directory = `#!/bin/sh
case "$*" in
"passwd ann" | "passwd 70001") echo ann:*:70001:70000:Ann:/home/ann:/bin/sh ;;
"passwd root") echo root:*:70002:70000::/home/root:/bin/sh ;;
"passwd -s") echo -s:*:70003:70000::/:/bin/sh ;;
"group 70000") echo staff:*:70000: ;;
"-G -- ann") echo 70000 70005 ;;
"-G -- garbled") echo staff ;;
*) exit 2 ;;
esac
`

func install(t *testing.T, programs ...string) {
	t.Helper()
	dir := t.TempDir()
	for _, program := range programs {
		if err := os.WriteFile(filepath.Join(dir, program), []byte(directory), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
}

func TestUsersOfADirectoryAreFound(t *testing.T) {
	install(t, "getent")
	for name, c := range map[string]struct {
		byID      bool
		key, want string
	}{
		"a name of the directory":         {false, "ann", "ann 70001 70000 /home/ann"},
		"the directory's namesake counts": {false, "root", "root 70002 70000 /home/root"},
		"digits are a name":               {false, "70001", ""},
		"a name is no option":             {false, "-s", ""},
		"a uid of the directory":          {true, "70001", "ann 70001 70000 /home/ann"},
		"a local uid":                     {true, "0", "root 0 0 /root"},
		"an unknown uid":                  {true, "79999", ""},
	} {
		lookUp := UserNamed
		if c.byID {
			lookUp = UserWithID
		}
		got := ""
		if u, err := lookUp(t.Context(), c.key); err == nil {
			got = u.Username + " " + u.Uid + " " + u.Gid + " " + u.HomeDir
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestGroupsOfADirectoryAreFound(t *testing.T) {
	install(t, "getent", "id")
	for gid, want := range map[string]string{"0": "root", "70000": "staff", "79999": ""} {
		if got := GroupName(t.Context(), gid); got != want {
			t.Errorf("the group %s is called %q, want %q", gid, got, want)
		}
	}
	for name, want := range map[string][]uint32{"ann": {70000, 70005}, "garbled": nil, "unknown": nil} {
		if got, err := GroupIDs(t.Context(), name); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%s is in %v, %v, want %v", name, got, err, want)
		}
	}
}

func TestTheLocalFilesCountWithoutAResponse(t *testing.T) {
	install(t, "getent")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Output(ended, "getent", "passwd", "root"); !errors.Is(err, ErrTimeout) {
		t.Fatalf("the lookup has not timed out: %v", err)
	}
	if u, err := UserNamed(ended, "root"); err != nil || u.Uid != "0" {
		t.Errorf("root is %+v, %v", u, err)
	}
	if gids, err := GroupIDs(t.Context(), "root"); !slices.Contains(gids, 0) {
		t.Errorf("without id, root is in %v, %v", gids, err)
	}
}
