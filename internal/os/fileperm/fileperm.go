package fileperm

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"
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
	if mode := info.Mode().Perm(); mode&0o022 != 0 {
		return refuse(path, "can be written by others (mode %04o), who could make kuberelay run programs or grant access to anyone: run chmod go-w %s", mode, path)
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
	return owned(path, owner, os.Geteuid())
}

func owned(path string, owner, reader int) error {
	if owner == 0 || owner == reader {
		return nil
	}
	if reader == 0 {
		return refuse(path, "is owned by user ID %d, who could make kuberelay run programs as root: run chown root %s, or run kuberelay as that user", owner, path)
	}
	return refuse(path, "is owned by user ID %d, neither root nor the user that this command runs as (%d): run chown root %s as root, or run kuberelay as that user", owner, reader, path)
}
