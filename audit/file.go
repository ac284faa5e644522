package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// file is an open log. It is not safe for concurrent use.
type file struct {
	w io.WriteCloser // *os.File, except for standard output and in tests
	// torn means that the file ends in the middle of a line.
	torn bool
	info fs.FileInfo // describes w at the time it was opened; nil if w is not a file
	seen int64       // the size when the file was last seen at its path
}

// continues reports whether f is the same file as old, and has not been truncated.
func (f *file) continues(old *file) bool {
	return f.info != nil && old.info != nil && os.SameFile(f.info, old.info) && f.seen >= old.seen
}

// maxCarried is how many bytes of events may be copied from a deleted file to the new one.
const maxCarried = 64 << 20

// deleted reports whether the file has been unlinked. If so, it also returns the events that
// were written since the file was last seen at its path. Earlier events are not returned: they
// were meant to be deleted, or have been compressed or shipped.
func (f *file) deleted() (last []byte, deleted bool) {
	w, ok := f.w.(*os.File)
	if !ok {
		return nil, false
	}
	current, err := w.Stat()
	if err != nil || !unlinked(current) {
		return nil, false
	}
	from := f.seen
	if from > current.Size() { // it was truncated, too
		from = 0
	}
	last = make([]byte, min(current.Size()-from, maxCarried))
	n, _ := w.ReadAt(last, from) // if the file cannot be read, these events are lost too
	return last[:bytes.LastIndexByte(last[:n], '\n')+1], true
}

// put appends lines in one write, and returns how many of their bytes were written.
// lines must begin with an extra newline, which is written only if the file is torn,
// and is not counted. put fails if and only if the lines were not written completely.
// A partial line then stays in the file, because truncating could delete lines of
// another process. A reader loses only the torn line, since the next event starts on
// a new line.
func (f *file) put(lines []byte) (int, error) {
	extra := 1
	if !f.torn {
		lines = lines[1:]
		extra = 0
	}
	n, err := f.w.Write(lines)
	if err == nil && n < len(lines) {
		err = io.ErrShortWrite
	}
	if n > 0 {
		f.torn = lines[n-1] != '\n'
	}
	return max(n-extra, 0), err
}

// openFile opens the log at path, and creates it if it does not exist. It does
// not hang on a FIFO.
func openFile(path string) (*file, error) {
	if path == StandardOutput {
		w, err := standardOutput()
		return &file{w: w}, err
	}
	// Checked before opening, because opening some devices has side effects,
	// and again after it, because the path may have changed in between.
	info, err := os.Stat(path)
	if err == nil {
		err = checkFile(path, info)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = checkDirectory(path)
	}
	if err == nil {
		err = fileperm.Kept(path)
	}
	if err != nil {
		return nil, err
	}
	const flags = os.O_APPEND | os.O_CREATE | syscall.O_NONBLOCK
	w, err := os.OpenFile(path, os.O_RDWR|flags, 0o600)
	if errors.Is(err, fs.ErrPermission) { // a security policy may allow nothing but appending
		w, err = os.OpenFile(path, os.O_WRONLY|flags, 0o600)
	}
	if err != nil {
		return nil, fileperm.Denied(path, err)
	}
	info, err = w.Stat()
	if err == nil {
		err = checkFile(path, info)
	}
	if err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return &file{w: w, torn: isTorn(w, info), info: info, seen: info.Size()}, nil
}

// checkDirectory reports a missing directory, so that the error names it.
func checkDirectory(path string) error {
	dir := filepath.Dir(path)
	if _, err := os.Stat(dir); err != nil {
		return fmt.Errorf("%s: cannot use its directory: %w; create it, or choose another file", path, err)
	}
	return nil
}

// checkFile refuses a file that other users may write, since they could forge
// events, and anything but a regular file, which may lose or block events.
func checkFile(path string, info fs.FileInfo) error {
	if mode := info.Mode(); !mode.IsRegular() {
		return fmt.Errorf("%s is not a regular file (mode %s); remove it, or choose another file", path, mode)
	}
	return fileperm.Opened(path, info)
}

// isTorn reports whether a file of an earlier process ends in the middle of a
// line. A file that cannot be read is assumed to be torn: that costs at most an
// empty line.
func isTorn(r io.ReaderAt, info fs.FileInfo) bool {
	if info.Size() == 0 {
		return false
	}
	var last [1]byte
	_, err := r.ReadAt(last[:], info.Size()-1)
	return err != nil || last[0] != '\n'
}
