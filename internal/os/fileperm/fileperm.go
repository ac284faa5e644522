package fileperm

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Error reports an existing file with an unsafe type, owner or mode, and says how to fix it.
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

// Opened is like [Public] for an open file, which may be a pipe. info must come from the open file, not from
// its path.
func Opened(path string, info fs.FileInfo) error {
	if runtime.GOOS == "windows" {
		return nil // The mode says nothing there.
	}
	if mode := info.Mode().Perm(); mode&Others(info)&0o022 != 0 {
		return refuse(path, "can be written by others (mode %04o), who could make kuberelay run programs or grant access to anyone: run chmod go-w %s",
			mode, message.ShellWord(path))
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
		if isPersonal(path, info, owner) {
			return personalError(path, owner)
		}
		return wrongOwnerError(path, info.Mode(), owner, userName(owner), userName(reader))
	}
	return nil
}

// ServiceUser is the user that kuberelay runs as when installed from a system package.
const ServiceUser = "kuberelay"

// wrongOwnerError returns the error for a file that belongs neither to root nor to the user who reads it. It
// never suggests a chown that would take the file from [ServiceUser], or leave it unreadable for reader.
func wrongOwnerError(path string, mode fs.FileMode, uid int, owner, reader string) error {
	const root, asRoot = "root", "who could make kuberelay run programs as root: run kuberelay as that user"
	newOwner := reader
	word := message.ShellWord(path)
	owned := fmt.Sprintf("is owned by user ID %d", uid)
	if mode&0o004 != 0 && !mode.IsDir() {
		newOwner = root
	}
	switch {
	case owner == ServiceUser && reader == root:
		return refuse(path, "%s (%s), %s, as systemctl start kuberelay does", owned, owner, asRoot)
	case owner == ServiceUser:
		return refuse(path, "%s (%s), and this command runs as %s: run it as root, or start the service with systemctl",
			owned, owner, reader)
	case reader == root:
		return refuse(path, "%s, %s; only if it is meant to run as root, run chown root %s", owned, asRoot, word)
	}
	return refuse(path, "%s, neither root nor the user %s: if kuberelay runs as the user %[2]s, run chown %s %s",
		owned, reader, newOwner, word)
}
