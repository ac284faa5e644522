package fileperm

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// secretMode is the mode with which [os.CreateTemp] creates a file.
const secretMode = 0o600

// WriteSecret is [Write] for a file that only this user may read.
func WriteSecret(path string, content []byte) error { return Write(path, content, secretMode) }

// Write puts the content into a new file with the given mode, and renames that
// file to path, so that at any time there is either the old file or the new one.
func Write(path string, content []byte, mode os.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err == nil && mode != secretMode { // not every file system can change a mode
		err = f.Chmod(mode)
	}
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return SyncDirectory(filepath.Dir(path))
}

// Rename is [os.Rename], but on Windows it waits while another process has the file open.
func Rename(from, to string) error {
	return retryWhileOpen(runtime.GOOS, func() error { return os.Rename(from, to) })
}

// SyncDirectory makes a rename survive a power failure. Not every file system
// supports it, and Windows never does.
func SyncDirectory(path string) error {
	directory, err := os.Open(path)
	if err != nil {
		return err
	}
	defer directory.Close()
	err = directory.Sync()
	if runtime.GOOS == "windows" || errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
