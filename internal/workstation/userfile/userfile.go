// Package userfile changes files that belong to a person, such as their kubeconfig.
package userfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// Replace atomically replaces a file's content, and keeps its owner, mode and symlinks to it. undo restores the
// previous state, unless the file has changed again; it is nil if the file had that content already.
func Replace(path string, content []byte) (undo func() error, err error) {
	path = followLinks(path)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := fileperm.Write(path, content, 0o600); err != nil {
			return nil, err
		}
		return ifUnchanged(path, content, func() error { return os.Remove(path) }), nil
	}
	if err != nil {
		return nil, err
	}
	before, err := bounded.ReadFile(path)
	if err != nil || bytes.Equal(before, content) {
		return nil, err
	}
	if info.Mode()&0o200 == 0 { // a rename would bypass the read-only mode
		return nil, fmt.Errorf("%s is read-only", path)
	}
	if err := fileperm.Rewrite(path, content, info); err != nil {
		return nil, err
	}
	return ifUnchanged(path, content, func() error { return fileperm.Rewrite(path, before, info) }), nil
}

// followLinks returns the file that a path leads to. Only that file's directory has to exist.
func followLinks(path string) string {
	const maxLinks = 40
	for range maxLinks {
		target, err := os.Readlink(path)
		if err != nil {
			break
		}
		if !filepath.IsAbs(target) {
			parent, _ := filepath.Split(path)
			target = parent + target // Join would resolve ".." before the links in parent
		}
		dir, name := filepath.Split(target)
		if dir, err = filepath.EvalSymlinks(dir + "."); err != nil {
			break
		}
		path = filepath.Join(dir, name)
	}
	return path
}

// ifUnchanged returns a function that calls undo if a file still has the content that was written.
func ifUnchanged(path string, written []byte, undo func() error) func() error {
	return func() error {
		if current, _ := bounded.ReadFile(path); !bytes.Equal(current, written) {
			return fmt.Errorf("%s was changed while this command ran, so it is not restored: run the command again", path)
		}
		return undo()
	}
}

// lock takes the lock that kubectl takes to change a kubeconfig.
func lock(path string) (unlock func(), err error) {
	f, err := os.OpenFile(path+".lock", os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("another program is changing %s: try again, or delete %[1]s.lock if none is", path)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot change the kubeconfig (%w): use a copy in a directory of your own", err)
	}
	return func() { _ = os.Remove(f.Name()) }, f.Close()
}

// EditKubeconfig changes one kubeconfig file, or creates it; see [Replace].
func EditKubeconfig(path string, change func(*api.Config)) (undo func() error, err error) {
	unlock, err := lock(path)
	if err != nil {
		return nil, err
	}
	defer unlock()
	file, err := kubeconfigfile.Load(path)
	if errors.Is(err, fs.ErrNotExist) {
		file = api.NewConfig()
		err = nil
	}
	if err != nil {
		return nil, err
	}
	change(file)
	text, err := clientcmd.Write(*file)
	if err != nil {
		return nil, err
	}
	return Replace(path, text)
}
