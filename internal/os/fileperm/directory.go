package fileperm

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

const (
	// firstUserGroup is the first group ID for ordinary users. Lower ones are
	// system groups, such as staff, which owns /usr/local/bin on Debian.
	firstUserGroup = 1000
	// usersGroup is the exception: on Linux, it is the group "users".
	usersGroup = 100
	// maxLinks is how many symlinks Linux follows in a path, see path_resolution(7).
	maxLinks = 40
)

// Program refuses a program that other users could replace, by writing the file, or a
// directory or symlink on the way to it.
func Program(path string) error {
	// The way first: a program that is missing now may be there when it is run.
	if err := checkWay(path, "replace the program"); err != nil {
		return err
	}
	return Public(path)
}

// Command is [Program] for what cmd is about to run. After an error, cmd must not be run,
// not even if the program is missing: what appears in its place has not been checked.
func Command(cmd *exec.Cmd) error {
	if cmd.Err != nil {
		return cmd.Err
	}
	if path, err := exec.LookPath(cmd.Path); err == nil {
		cmd.Path = path // on Windows, with its extension
	}
	return Program(cmd.Path)
}

// Kept refuses a path at which other users could remove a file, or put an older one in its
// place. A path that leads nowhere is accepted: whoever opens it finds out. So are all paths
// in a pod: volumes such as an emptyDir have the mode 0777, but only its containers see them.
func Kept(path string) error {
	if InPod() {
		return nil
	}
	if err := checkWay(path, "remove or replace the file"); errors.As(err, new(*Error)) {
		return err
	}
	return nil
}

// checkWay checks everything that decides where path leads. harm is what others could do.
func checkWay(path, harm string) error {
	var w way
	_, err := w.follow(path)
	if len(w.open) > 0 {
		for i := range w.open {
			w.open[i] = message.ShellWord(w.open[i])
		}
		return refuse(path, "is in a directory that others can write, so they could %s (a umask of 002 creates such directories): run chmod go-w %s", harm, strings.Join(w.open, " "))
	}
	return err
}

// way is what a path leads through.
type way struct {
	open  []string // directories that others can write
	links int      // symlinks followed so far
}

// follow resolves a path name by name, as the kernel does, and returns it without symlinks.
// It stops at a name that another user owns.
func (w *way) follow(path string) (resolved string, err error) {
	if !filepath.IsAbs(path) {
		here, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = here + string(filepath.Separator) + path // Join would drop a link before ".."
	}
	volume := filepath.VolumeName(path)
	resolved = volume + string(filepath.Separator)
	for name := range strings.SplitSeq(filepath.ToSlash(path[len(volume):]), "/") {
		if resolved, err = w.step(resolved, name); err != nil {
			return "", err
		}
	}
	return resolved, nil
}

// step looks a name up in a directory whose path has no symlinks.
func (w *way) step(dir, name string) (string, error) {
	path := filepath.Join(dir, name)
	info, err := os.Lstat(path)
	if err != nil {
		return "", err
	}
	if info.IsDir() && writable(info) && reachable(path) && !slices.Contains(w.open, path) {
		w.open = append(w.open, path)
	}
	if info.Mode()&fs.ModeSymlink == 0 {
		return path, checkOwner(path, info)
	}
	if checkOwner(path, info) != nil {
		return "", refuse(path, "is a symlink of another user, who could point it elsewhere: run chown -h root %s, or configure its target", message.ShellWord(path))
	}
	if w.links++; w.links > maxLinks {
		return "", refuse(path, "is in a loop of symlinks")
	}
	target, err := os.Readlink(path)
	if err != nil {
		return "", err
	}
	if !filepath.IsAbs(target) {
		target = dir + string(filepath.Separator) + target
	}
	return w.follow(target)
}

// writable reports whether other users can replace a file in a directory. In a
// sticky one, such as /tmp, they cannot.
func writable(dir fs.FileInfo) bool {
	group, known := groupOf(dir)
	mode, ofUsers := dir.Mode(), group >= firstUserGroup || group == usersGroup
	return known && mode&fs.ModeSticky == 0 && (mode&0o002 != 0 || mode&Others(dir)&0o020 != 0 && ofUsers)
}

// reachable reports whether other users can enter all directories above a path that has
// no symlinks.
func reachable(path string) bool {
	for dir := filepath.Dir(path); dir != path; path, dir = dir, filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.Mode()&0o011 == 0 {
			return false
		}
	}
	return true
}
