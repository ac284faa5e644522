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

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// Replace atomically replaces a file's content, and keeps its mode and symlinks to it. undo restores the
// previous state; it is nil if the file had that content already.
func Replace(path string, content []byte) (undo func() error, err error) {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := fileperm.Write(path, content, 0o600); err != nil {
			return nil, err
		}
		return func() error { return os.Remove(path) }, nil
	}
	if err != nil {
		return nil, err
	}
	before, err := os.ReadFile(path)
	if err != nil || bytes.Equal(before, content) {
		return nil, err
	}
	if info.Mode()&0o200 == 0 { // a rename would bypass the read-only mode
		return nil, fmt.Errorf("%s is read-only", path)
	}
	if err := fileperm.Write(path, content, info.Mode().Perm()); err != nil {
		return nil, err
	}
	return func() error { return fileperm.Write(path, before, info.Mode().Perm()) }, nil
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
	file, err := clientcmd.LoadFromFile(path)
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
