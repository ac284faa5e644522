package fileperm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// ErrInherited is the error of [ControlledBy] for a pipe or a here-document that this process has inherited.
// Whoever started the process has chosen it, but nothing shows who wrote its content.
var ErrInherited = errors.New("it is a pipe, whose author is unknown")

var descriptorPath = regexp.MustCompile(`^/dev/stdin$|^/(dev|proc/self)/fd/\d+$`)

// ControlledBy returns nil if a file exists, and only root, this process's user and the user with the ID owner
// can change it or its path. Otherwise the error says who else can. It trusts no group, whose permission bits may
// also stand for an ACL.
//
// Call it before reading the file, which could otherwise be replaced in between.
func ControlledBy(path string, owner int) error {
	if info, err := os.Stat(path); err == nil && descriptorPath.MatchString(path) {
		// See proc_pid_fd(5). Other systems have no symlinks there.
		target, err := os.Readlink(strings.Replace(path, "stdin", "fd/0", 1))
		pipe := strings.HasPrefix(target, "pipe:") || err != nil && info.Mode()&fs.ModeNamedPipe != 0
		if pipe || strings.HasSuffix(target, " (deleted)") && checkControl(path, info, owner) == nil {
			return ErrInherited
		}
	}
	w := pathWalk{check: func(path string, info fs.FileInfo) error { return checkControl(path, info, owner) }}
	_, err := w.follow(path)
	return err
}

// checkControl applies the rule of [ControlledBy] to one file, directory or symlink.
func checkControl(path string, info fs.FileInfo, owner int) error {
	uid, known := ownerOf(info)
	switch mode, word := info.Mode(), message.ShellWord(message.OneLine(path)); {
	case !known:
	case uid != owner && checkOwner(path, info) != nil:
		return fmt.Errorf("%s belongs to the user %s", word, userName(uid))
	case mode&(fs.ModeSymlink|fs.ModeCharDevice) != 0: // writing to a terminal does not change its input
	case mode.IsDir() && (mode&fs.ModeSticky != 0 || !reachable(path)):
	case mode&Others(info)&0o022 != 0:
		return fmt.Errorf("%s belongs to the user %s, but others can write it (if nobody has, run chmod go-w %[1]s)",
			word, userName(uid))
	}
	return nil
}
