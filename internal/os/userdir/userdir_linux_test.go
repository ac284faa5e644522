package userdir

import (
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

func TestRootStaysOutOfTheCacheOfWhoeverRanSudo(t *testing.T) {
	home := t.TempDir()
	os.Chown(home, 61234, -1) // only root can, and needs to
	owner, _, _ := fileperm.Owner(home)
	t.Setenv("HOME", home)
	t.Setenv("XDG_CACHE_HOME", "")
	for name, c := range map[string]struct {
		uid    int
		caller string
		inHome bool
	}{
		"sudo -E":                     {0, strconv.Itoa(owner), owner == 0},
		"the owner":                   {owner, strconv.Itoa(owner), true},
		"root with a mounted home":    {0, "", true},
		"sudo with a service's cache": {0, strconv.Itoa(owner + 1), true},
	} {
		t.Setenv("SUDO_UID", c.caller)
		dir, err := cacheDirectory(c.uid)
		if inHome := dir == filepath.Join(home, ".cache", "kuberelay"); err != nil || inHome != c.inHome {
			t.Errorf("%s: %q, %v", name, dir, err)
		}
	}
}

func TestWithoutAHomeThereIsNoCache(t *testing.T) {
	t.Setenv("HOME", "")
	t.Setenv("XDG_CACHE_HOME", "")
	if dir, err := Cache(); dir != "" || err == nil {
		t.Errorf("%q, %v", dir, err)
	}
}

func TestTheKubeDirectoryIsInOnesOwnHome(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	if dir, err := Kube(); dir != filepath.Join(home, ".kube") || err != nil {
		t.Error(dir, err)
	}
	t.Setenv("HOME", "")
	if dir, err := Kube(); err == nil {
		t.Errorf("%s, without a home", dir)
	}
}

func TestAServiceWithoutHOMEUsesTheHomeOfItsAccount(t *testing.T) {
	home := t.TempDir()
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("HOME", home)
	if dir := ServiceCache(); dir != filepath.Join(home, ".cache", "kuberelay") {
		t.Errorf("with HOME: %q", dir)
	}
	t.Setenv("HOME", "")
	var want string
	if account, err := user.LookupId(strconv.Itoa(os.Geteuid())); err == nil {
		want = filepath.Join(account.HomeDir, ".cache", "kuberelay")
	}
	if dir := ServiceCache(); dir != want {
		t.Errorf("without HOME: %q, want %q", dir, want)
	}
}
