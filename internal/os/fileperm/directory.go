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
	// Check the directories first: a program that is missing now may exist by the time it is run.
	if err := checkPath(path, "replace the program"); err != nil {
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

// Kept refuses a path at which other users could remove a file, or replace it with an older one. It accepts a
// path that does not exist, since opening the path reports that. In a pod it accepts all paths: volumes such
// as an emptyDir have mode 0777, but only the pod's containers see them.
func Kept(path string) error {
	if InPod() {
		return nil
	}
	if err := checkPath(path, "remove or replace the file"); errors.As(err, new(*Error)) {
		return err
	}
	return nil
}

// checkPath checks every directory and symlink in path. harm says, for the error message, what other users
// could do.
func checkPath(path, harm string) error {
	var w pathWalk
	_, err := w.follow(path)
	if len(w.open) > 0 {
		for i := range w.open {
			w.open[i] = message.ShellWord(w.open[i])
		}
		return refuse(path, "is in a directory that others can write, so they could %s (a umask of 002 creates such directories): run chmod go-w %s",
			harm, strings.Join(w.open, " "))
	}
	return err
}

// pathWalk collects findings while a path is resolved.
type pathWalk struct {
	open   []string // directories that others can write
	links  int      // symlinks followed so far
	shared bool     // another user could have created a component: see [othersCouldCreate]

	check func(path string, info fs.FileInfo) error // of each component; nil: [checkOwner]
}

// follow resolves a path one component at a time, as the kernel does, and returns it without symlinks. It
// fails at a component that another user owns.
func (w *pathWalk) follow(path string) (resolved string, err error) {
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
func (w *pathWalk) step(dir, name string) (string, error) {
	path := filepath.Join(dir, name)
	info, err := os.Lstat(path)
	if err != nil {
		return "", err
	}
	w.shared = w.shared || othersCouldCreate(dir, info)
	if info.IsDir() && writable(info) && reachable(path) && !slices.Contains(w.open, path) {
		w.open = append(w.open, path)
	}
	if w.check == nil {
		err = checkOwner(path, info)
	} else if err := w.check(path, info); err != nil {
		return "", err
	}
	if info.Mode()&fs.ModeSymlink == 0 {
		return path, err
	}
	if err != nil {
		return "", refuse(path, "is a symlink of another user, who could point it elsewhere: run chown -h root %s, or configure its target",
			message.ShellWord(path))
	}
	w.links++
	if w.links > maxLinks {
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
	mode := dir.Mode()
	isUserGroup := group >= firstUserGroup || group == usersGroup
	if !known || mode&fs.ModeSticky != 0 {
		return false
	}
	worldWritable := mode&0o002 != 0
	if worldWritable {
		return true
	}
	groupWritable := mode&Others(dir)&0o020 != 0
	return groupWritable && isUserGroup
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
