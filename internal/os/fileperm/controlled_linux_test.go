package fileperm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// reachableDirectory returns a new directory, and makes it the source of accounts.
func reachableDirectory(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "kr") // others must be able to reach it
	if err != nil {
		t.Fatal(err)
	}
	previous := accountsDirectory
	accountsDirectory = dir
	t.Cleanup(func() { accountsDirectory = previous; os.RemoveAll(dir) })
	return dir
}

func TestWhoCanWriteAPath(t *testing.T) {
	dir := reachableDirectory(t)
	path, link := filepath.Join(dir, "file"), filepath.Join(t.TempDir(), "link")
	f, _ := os.Create(path)
	defer f.Close()
	os.Symlink(path, link)
	redirected := fmt.Sprint("/dev/fd/", f.Fd())
	for _, c := range []struct {
		dir, file os.FileMode
		ok        bool
	}{
		{0o755, 0o644, true},
		{0o777 | os.ModeSticky, 0o600, true},
		{0o700, 0o664, true},
		{0o775, 0o600, false},
		{0o757, 0o600, false},
		{0o755, 0o660, false},
		{0o755, 0o606, false},
	} {
		os.Chmod(dir, c.dir)
		os.Chmod(path, c.file)
		for _, name := range []string{path, link, redirected} {
			if err := ControlledBy(name, 0); (err == nil) != c.ok || errors.Is(err, ErrInherited) {
				t.Errorf("%s, %v in %v: %v", name, c.file, c.dir, err)
			}
		}
	}
	os.Chmod(dir, 0o700)
	os.Chmod(path, 0o664)
	if os.Link(path, path+"2"); ControlledBy(path, 0) == nil {
		t.Error("a file that the group might reach by a hard link is accepted")
	}
	os.Remove(path + "2")
	os.Chmod(dir, 0o775)
	if err := ControlledBy(link, 0); !strings.HasSuffix(fmt.Sprint(err), "chmod go-w "+dir+" "+path) {
		t.Errorf("%v, want one chmod for both paths", err)
	}
	os.Remove(path) // as a shell does with a here-document
	for mode, want := range map[os.FileMode]error{0o600: ErrInherited, 0o660: os.ErrNotExist, 0o666: os.ErrNotExist} {
		f.Chmod(mode)
		if err := ControlledBy(redirected, 0); !errors.Is(err, want) {
			t.Errorf("a deleted file, %v: %v, want %v", mode, err, want)
		}
	}
}

func TestOnlyAPrivateGroupMayWrite(t *testing.T) {
	dir, uid, gid := reachableDirectory(t), os.Geteuid(), os.Getegid()
	if os.Geteuid() == 0 {
		uid, gid = 61234, 61235
	}
	os.Chown(dir, uid, gid)
	os.Chmod(dir, 0o775)
	ids := strings.NewReplacer("UID", fmt.Sprint(uid), "GID", fmt.Sprint(gid))
	accepted := func(passwd, group string) bool {
		os.WriteFile(dir+"/passwd", []byte(ids.Replace(passwd)), 0o600)
		os.WriteFile(dir+"/group", []byte(ids.Replace(group)), 0o600)
		return ControlledBy(dir+"/group", uid) == nil
	}
	const ann, private = "ann:x:UID:GID::/:\n", "ann:x:GID:\n"
	for name, c := range map[string][2]string{
		"another member":            {ann, "ann:x:GID:ann,bob"},
		"another name":              {ann, "staff:x:GID:"},
		"a second name":             {ann, private + "staff:x:GID:bob"},
		"a shared primary group":    {ann + "bob:x:7:GID::/:", private},
		"another user's group":      {"ann:x:7:GID::/:", private},
		"an account that is remote": {},
	} {
		if accepted(c[0], c[1]) {
			t.Errorf("%s is accepted", name)
		}
	}
	_, err := unix.Getxattr(dir, "system.posix_acl_access", nil)
	want := gid != 0 && errors.Is(err, unix.ENODATA) // some file systems do not tell
	if accepted(ann, private) != want || accepted(ann, "ann:x:GID:ann") != want {
		t.Errorf("a private group: want accepted: %t", want)
	}
	acl := []byte{2, 0, 0, 0} // u::rwx,u:7:rwx,g::rwx,m::rwx,o::r-x
	for _, entry := range [][2]byte{{1, 7}, {2, 7}, {4, 7}, {16, 7}, {32, 5}} {
		acl = append(acl, entry[0], 0, entry[1], 0, 7, 0, 0, 0)
	}
	if err := unix.Setxattr(dir, "system.posix_acl_access", acl, 0); err != nil {
		t.Log("cannot set an ACL:", err)
	} else if accepted(ann, private) {
		t.Error("an ACL is accepted")
	}
}
