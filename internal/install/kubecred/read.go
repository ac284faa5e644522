package kubecred

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"syscall"

	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

const flatten = "kubectl config view --flatten --minify"

// readFunc returns the text of the file at an absolute path.
type readFunc func(path string) ([]byte, error)

// dataOr returns a kubeconfig's embedded data or, without any, the content of the file that it names.
func (read readFunc) dataOr(data []byte, path string) ([]byte, error) {
	if len(data) > 0 || path == "" {
		return textfile.Clean(data), nil
	}
	return read(path)
}

// readAs reads files with a user's permissions, so that no path or link reaches somebody else's secret.
func readAs(u *daemonuser.User) readFunc {
	return func(path string) (text []byte, err error) {
		switch self := os.Geteuid(); {
		case self == u.UID:
			text, err = readFile(path)
		case self != 0 || runtime.GOOS != "linux":
			err = errors.New("only root on Linux can do that")
		default:
			err = u.Do(func() error {
				text, err = readFile(path)
				return err
			})
		}
		if err != nil {
			return nil, unreadable(path, u.Name, err)
		}
		return text, nil
	}
}

func unreadable(path, user string, err error) error {
	if inner, ok := errors.AsType[*fs.PathError](err); ok {
		err = inner.Err // the path is untrusted, and needs quotes
	}
	return fmt.Errorf("cannot read %.300q as the user %s: %w. Have that user save the output of %s, and pass that file",
		path, user, err, flatten)
}

func readFile(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0) // a named pipe would block
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errors.New("not a regular file")}
	}
	// Links such as /proc/self/cwd skip the permissions of the directories above their target.
	if target, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", f.Fd())); err == nil {
		if _, err := os.Stat(target); err != nil {
			return nil, err
		}
	}
	text, err := bounded.Document.ReadAll(f, path)
	return textfile.Clean(text), err
}
