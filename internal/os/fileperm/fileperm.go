package fileperm

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Error is about an existing file that breaks the rule. It says what to do.
type Error struct {
	Path string
	Text string // what is wrong, to be read after the path
}

func (e *Error) Error() string { return e.Path + " " + e.Text }

func refuse(path, format string, values ...any) error {
	return &Error{path, fmt.Sprintf(format, values...)}
}

// Public refuses a file that other users can write. It is for files without
// secrets, which everybody may read. Symlinks are followed.
func Public(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return refuse(path, "is not a regular file (%s)", info.Mode().Type())
	}
	return Opened(path, info)
}

// Opened is [Public] for a file that is open, which may be a pipe: info is the
// file's own.
func Opened(path string, info fs.FileInfo) error {
	if runtime.GOOS == "windows" {
		return nil // The mode says nothing there.
	}
	if mode := info.Mode().Perm(); mode&Others(info)&0o022 != 0 {
		return refuse(path, "can be written by others (mode %04o), who could make kuberelay run programs or grant access to anyone: run chmod go-w %s", mode, message.ShellWord(path))
	}
	return checkOwner(path, info)
}

// checkOwner requires that a file is owned by root or by the user of this
// process.
func checkOwner(path string, info fs.FileInfo) error {
	owner, known := ownerOf(info)
	if !known {
		return nil
	}
	if reader := os.Geteuid(); owner != 0 && owner != reader {
		return foreign(path, info.Mode(), owner, userName(owner), userName(reader))
	}
	return nil
}

// ServiceUser is the user as which the packages run kuberelay.
const ServiceUser = "kuberelay"

// foreign refuses a file that belongs neither to root nor to its reader. The advice never takes a
// file from the service's user, and never gives it to an owner under whom the reader cannot read it.
func foreign(path string, mode fs.FileMode, uid int, owner, reader string) error {
	const root, asRoot = "root", "who could make kuberelay run programs as root: run kuberelay as that user"
	heir, word, owned := reader, message.ShellWord(path), fmt.Sprintf("is owned by user ID %d", uid)
	if mode&0o004 != 0 && !mode.IsDir() {
		heir = root
	}
	switch {
	case owner == ServiceUser && reader == root:
		return refuse(path, "%s (%s), %s, as systemctl start kuberelay does", owned, owner, asRoot)
	case owner == ServiceUser:
		return refuse(path, "%s (%s), and this command runs as %s: run it as root, or start the service with systemctl", owned, owner, reader)
	case reader == root:
		return refuse(path, "%s, %s; only if it is meant to run as root, run chown root %s", owned, asRoot, word)
	}
	return refuse(path, "%s, neither root nor the user %s: if kuberelay runs as the user %[2]s, run chown %s %s", owned, reader, heir, word)
}
