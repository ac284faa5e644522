package testdaemon

import (
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// FillDisk makes every further write to the audit log in use fail, as on a full disk: its
// file descriptor becomes one of /dev/full.
func (r *Shared) FillDisk() {
	r.T.Helper()
	log, err := os.Stat(r.Path("audit"))
	if err != nil {
		r.T.Fatal(err)
	}
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		r.T.Fatal(err)
	}
	defer full.Close()
	const open = "/proc/self/fd"
	all, err := os.ReadDir(open)
	if err != nil {
		r.T.Fatal(err)
	}
	for _, e := range all {
		file, err := os.Stat(filepath.Join(open, e.Name()))
		if err != nil || !os.SameFile(file, log) { // others come and go
			continue
		}
		fd, err := strconv.Atoi(e.Name())
		if err == nil {
			err = unix.Dup3(int(full.Fd()), fd, unix.O_CLOEXEC)
		}
		if err != nil {
			r.T.Fatal(err)
		}
		return
	}
	r.T.Fatal("the audit log is not open")
}
