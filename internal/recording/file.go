package recording

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"

	"filippo.io/age"
)

// file is a recording that is being written. It always ends with a whole line, unless the process
// is killed. Only sync and startSync may be called while another method runs.
type file struct {
	f          *os.File
	info       fs.FileInfo // identifies f
	size       int64
	digest     hash.Hash
	unsynced   atomic.Bool
	recipients []age.Recipient // nil if the file is not encrypted
	waiting    []byte          // lines whose data was forwarded, but which are not written yet
}

func createFile(path string, recipients []age.Recipient) (*file, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &file{f: f, info: info, digest: sha256.New(), recipients: recipients}, nil
}

// maxWaiting is how many bytes are batched into one age message, because each message costs a key
// exchange.
const maxWaiting = 32 << 10

// encode returns the bytes to write for the events, using e's buffers. Unless immediate is true, it may hold
// the events back for a later write, and return nil.
func (f *file) encode(e *events, immediate bool) (_ []byte, err error) {
	switch size := len(f.waiting) + len(e.lines); {
	case !immediate && size < maxWaiting:
		if size > cap(f.waiting) && size > maxWaiting/8 { // grow in one step, which leaves less garbage
			f.waiting = append(make([]byte, 0, maxWaiting), f.waiting...)
		}
		f.waiting = append(f.waiting, e.lines...)
		return nil, nil
	case size == 0:
		f.waiting = nil // an idle session has no buffer
		return nil, nil
	case f.recipients == nil:
		e.lines = slices.Insert(e.lines, 0, f.waiting...)
		return e.lines, nil
	}
	e.encrypted, err = appendEncrypted(e.encrypted[:0], f.recipients, f.waiting, e.lines)
	return e.encrypted, err
}

// write appends the result of encode to the file. It undoes a partial write.
func (f *file) write(b []byte) error {
	n, err := f.f.Write(b)
	if err == nil {
		f.waiting = f.waiting[:0]
	} else if n > 0 && f.f.Truncate(f.size) == nil {
		n = 0
	}
	f.digest.Write(b[:n])
	f.size += int64(n)
	f.unsynced.Store(true)
	return err
}

// startSync starts the writeback of unsynced data, without waiting for the disk.
func (f *file) startSync() {
	if f.unsynced.Load() {
		startWriting(f.f)
	}
}

// sync calls fsync if the file has unsynced data.
func (f *file) sync() error {
	if !f.unsynced.Swap(false) {
		return nil
	}
	if err := f.f.Sync(); !errors.Is(err, os.ErrClosed) {
		return err
	}
	return nil
}

var errRemoved = errors.New("its file was removed or replaced")

// checkPresent returns an error if the file was removed or replaced. Writes do not detect that, because they
// still succeed.
func (f *file) checkPresent() error {
	current, err := os.Stat(f.f.Name())
	replaced := err == nil && !os.SameFile(current, f.info)
	if errors.Is(err, fs.ErrNotExist) || replaced {
		return fmt.Errorf("%s: %w", f.f.Name(), errRemoved)
	}
	return err
}

// close syncs and closes the file, and stores its size and hash in s.
func (f *file) close(s *Session) error {
	s.Bytes = f.size
	s.SHA256 = hex.EncodeToString(f.digest.Sum(nil))
	return errors.Join(f.f.Sync(), f.f.Close())
}
