package fileperm

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// secretMode is the mode with which [os.CreateTemp] creates a file.
const secretMode = 0o600

// WriteSecret is [Write] for a file that only this user may read.
func WriteSecret(path string, content []byte) error { return Write(path, content, secretMode) }

// Write puts the content into a new file with the given mode, and renames that
// file to path, so that at any time there is either the old file or the new one.
// It refuses to replace a file that is too large to read.
func Write(path string, content []byte, mode os.FileMode) error {
	return writeFile(path, content, mode, nil)
}

// Rewrite is [Write] with the mode of the old file. It also keeps that file's owner and group, as far as
// this user may set them.
func Rewrite(path string, content []byte, old os.FileInfo) error {
	return writeFile(path, content, old.Mode().Perm(), old)
}

// copyOwner ignores errors: only root can give a file away, and not on every file system.
func copyOwner(f *os.File, from os.FileInfo) {
	if gid, known := groupOf(from); known {
		_ = f.Chown(-1, gid)
	}
	if uid, known := ownerOf(from); known {
		_ = f.Chown(uid, -1)
	}
}

func writeFile(path string, content []byte, mode os.FileMode, old os.FileInfo) error {
	if err := bounded.File.Check(path); err != nil { // the caller cannot have read what would be lost
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	if old != nil {
		copyOwner(f, old)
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
