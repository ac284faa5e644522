package fileperm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// ErrInherited is the error of [ControlledBy] for a pipe or a here-document that this process has inherited.
// Whoever started the process has chosen it, but nothing shows who wrote its content.
var ErrInherited = errors.New("it is a pipe, whose author is unknown")

// OwnerError is the error of [ControlledBy] for a part of the path that belongs to another user.
type OwnerError struct{ path, user string }

func (e *OwnerError) Error() string { return e.path + " belongs to the user " + e.user }

var descriptorPath = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^/dev/stdin$|^/(dev|proc/self)/fd/\d+$`)
})

// ControlledBy returns nil if a file exists, and only root, this process's user and the user with the ID owner
// can change it or its path. Otherwise the error says who else can.
//
// Call it before reading the file, which could otherwise be replaced in between.
func ControlledBy(path string, owner int) error {
	if info, err := os.Stat(path); err == nil && descriptorPath().MatchString(path) {
		// See proc_pid_fd(5). Other systems have no symlinks there.
		target, err := os.Readlink(strings.Replace(path, "stdin", "fd/0", 1))
		pipeByMode := err != nil && info.Mode()&fs.ModeNamedPipe != 0
		if strings.HasPrefix(target, "pipe:") || pipeByMode {
			return ErrInherited
		}
		deleted := strings.HasSuffix(target, " (deleted)")
		if deleted && checkOwnedBy(path, info, owner) == nil && !othersCanWrite(path, info) {
			return ErrInherited
		}
	}
	var open []string
	var fileOwner int
	w := pathWalk{check: func(path string, info fs.FileInfo) error {
		if word := message.ShellWord(message.OneLine(path)); othersCanWrite(path, info) && !slices.Contains(open, word) {
			open = append(open, word)
		}
		fileOwner, _ = ownerOf(info) // the file comes last
		return checkOwnedBy(path, info, owner)
	}}
	if _, err := w.follow(path); err != nil || len(open) == 0 {
		return err
	}
	return fmt.Errorf("it belongs to the user %s, but others may be able to write or replace it. "+
		"Check its content, and then run chmod go-w %s", userName(fileOwner), strings.Join(open, " "))
}

func checkOwnedBy(path string, info fs.FileInfo, owner int) error {
	if uid, _ := ownerOf(info); uid != owner && checkOwner(path, info) != nil {
		return &OwnerError{message.ShellWord(message.OneLine(path)), userName(uid)}
	}
	return nil
}

// othersCanWrite reports whether a user other than its owner may be able to change a file or directory.
func othersCanWrite(path string, info fs.FileInfo) bool {
	_, known := ownerOf(info)
	switch mode := info.Mode(); {
	case !known, mode&Others(info)&0o022 == 0,
		mode&(fs.ModeSymlink|fs.ModeCharDevice) != 0, // writing to a terminal does not change its input
		mode.IsDir() && (mode&fs.ModeSticky != 0 || !reachable(path)):
		return false
	case mode&0o002 != 0:
		return true
	case hasOneName(info) && !reachable(path):
		return false
	}
	return !hasPrivateGroup(path, info)
}
