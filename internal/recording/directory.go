package recording

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/filelock"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// directory is where a recorder keeps its files. It is opened at its first use, and again after it
// was removed or replaced.
type directory struct {
	path      string
	counts    *counts
	total     atomic.Int64          // bytes of all recordings, including running ones
	free      atomic.Int64          // free bytes of the file system at the last check
	protected atomic.Int64          // bytes that retention may not remove, at the last count
	failure   atomic.Pointer[error] // why nothing can be recorded; nil if recording works

	// config is the last configuration that named the directory. Its limits stay in force for the sessions that
	// still write here after a reload.
	config atomic.Pointer[Config]

	syncing sync.Mutex // held while the index is synced; taken before mu

	mu      sync.Mutex // guards what follows, and is held while the index is read or written
	lock    *os.File   // keeps other processes out; nil until the directory is first opened
	index   index
	running map[string]int64 // the numbers of the begin entries, by ID
	ends    ends
	overdue deletions
	notices []Notice // held until their index entries are on disk
	kept
}

func newDirectory(path string, c *counts) *directory {
	d := &directory{path: path, counts: c, index: index{dir: path}, running: make(map[string]int64)}
	d.free.Store(-1)
	return d
}

// note stores err as the directory's failure, or clears the failure if err is nil. It returns err.
func (d *directory) note(err error) error {
	if err == nil {
		d.failure.Store(nil)
	} else {
		d.failure.Store(&err)
	}
	return err
}

func (d *directory) err() error {
	if err := d.failure.Load(); err != nil {
		return *err
	}
	return nil
}

var (
	errGone   = errors.New("the directory for recordings is gone")
	errLocked = errors.New("another process records in the same directory")
)

// open locks the directory and loads its index, unless the same directory is already open. Only the
// first open creates the directory: if it disappears later, its disk may have been unmounted.
func (d *directory) open() error {
	lockPath := d.index.path("lock")
	if d.lock == nil {
		if err := os.MkdirAll(d.path, 0o700); err != nil {
			return err
		}
	} else if sameFile(d.lock, lockPath) {
		return nil
	}
	switch err := os.Mkdir(filepath.Dir(lockPath), 0o700); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s: %w", d.path, errGone)
	case err != nil && !errors.Is(err, fs.ErrExist):
		return err
	}
	lock, err := os.OpenFile(lockPath, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if filelock.Try(lock) != nil {
		lock.Close()
		return fmt.Errorf("%s: %w", d.path, errLocked)
	}
	if err := d.load(); err != nil {
		lock.Close()
		return err
	}
	if d.lock != nil {
		d.lock.Close()
	}
	d.lock = lock
	return nil
}

func sameFile(f *os.File, path string) bool {
	open, err1 := f.Stat()
	current, err2 := os.Stat(path)
	return err1 == nil && err2 == nil && os.SameFile(open, current)
}

// load reads the index, and closes the recordings that a crash has left open. If the index was emptied,
// the chain continues from the last entry that this process knows, so that the gap is detectable.
func (d *directory) load() error {
	if err := d.index.flush(); err != nil {
		return err
	}
	removed, err := lastRemoval(d.path)
	if err != nil {
		return err
	}
	found := kept{through: removed.Through}
	open := make(map[string]*Session)
	var last line
	d.ends = nil
	d.overdue = nil
	err = readIndex(d.path, "", func(l *line) bool {
		last = *l
		if l.Number > d.index.head.number && !errors.Is(l.err, ErrTorn) {
			d.index.head = linkOf(l.Number, l.text)
		}
		switch l.Event {
		case eventBegin:
			open[l.Session.ID] = l.Session
		case eventEnd, eventCancel:
			delete(open, l.Session.ID)
		}
		if l.Event == eventEnd && l.Number > found.through {
			found.add(l.Session)
			d.ends.add(l.Session)
		} else if l.Event == eventEnd {
			_ = d.overdue.attempt(filepath.Join(d.path, l.Session.File())) // retention has usually removed it already
		}
		return true
	})
	if err == nil && errors.Is(last.err, ErrTorn) {
		err = d.index.dropTorn(last.file, len(last.text))
	}
	if err != nil {
		return err
	}
	d.index.file = max(d.index.file, last.file)
	for _, id := range slices.Sorted(maps.Keys(open)) {
		if _, ours := d.running[id]; !ours {
			found.add(d.endAfterCrash(open[id]))
			d.ends.add(open[id])
		}
	}
	d.total.Add(found.bytes - d.bytes)
	d.kept = found
	return nil
}

// endAfterCrash adds the end entry for a session that a crash has left open. It hashes the file as it
// is.
func (d *directory) endAfterCrash(s *Session) *Session {
	path := filepath.Join(d.path, s.File())
	s.Ended = s.Started
	s.EndedBy = EndedByCrash
	s.Failure = "kuberelay ended without closing the recording"
	if info, err := os.Stat(path); err == nil && info.ModTime().After(s.Started) {
		s.Ended = info.ModTime().UTC()
	}
	s.Bytes, s.SHA256, _ = hashFile(context.Background(), path) // Verify reports a file without a hash
	d.index.add(entry{Event: eventEnd, Session: s})
	d.notice(Notice{Closed: s})
	d.counts.results[failed].Add(1)
	return s
}

// Notice describes an index entry that no request has caused.
type Notice struct {
	Directory string
	Chain     string   // the entry, as NUMBER:SHA256
	Removed   int      // how many recordings retention has removed
	Closed    *Session // a session that a crash has left open; nil for a removal
}

// notice queues a notice about the latest index entry.
func (d *directory) notice(n Notice) {
	n.Directory = d.path
	n.Chain = d.index.head.String()
	d.notices = append(d.notices, n)
}

// takeNotices removes and returns the queued notices, if their index entries are on disk.
func (d *directory) takeNotices() (all []Notice) {
	defer d.sync()
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.index.waiting) == 0 {
		all = d.notices
		d.notices = nil
	}
	return all
}

// begin writes a session's begin entry. It is called before the session's file is created.
func (d *directory) begin(s Session) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.open(); err != nil {
		return err
	}
	if err := d.index.write(entry{Event: eventBegin, Session: &s}); err != nil {
		return err
	}
	d.running[s.ID] = d.index.head.number
	return nil
}

// end writes the end entry of a session whose file is closed. If the write fails, it is retried later,
// and end returns the zero link.
func (d *directory) end(s Session) link {
	defer d.sync() // the audit log must not name an entry that a crash of the host can lose
	d.mu.Lock()
	defer d.mu.Unlock()
	d.index.add(entry{Event: eventEnd, Session: &s})
	head := d.index.head
	d.add(&s)
	d.ends.add(&s)
	err := d.flush()
	delete(d.running, s.ID)
	if err != nil {
		return link{}
	}
	return head
}

// cancel removes the file of a session that never started.
func (d *directory) cancel(s Session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = os.Remove(filepath.Join(d.path, s.File())) // it may not have been created
	d.total.Add(-s.Bytes)
	d.index.add(entry{Event: eventCancel, Session: &Session{ID: s.ID, Started: s.Started}})
	_ = d.flush() // flush stores the error, and is retried
	delete(d.running, s.ID)
}

func (d *directory) flush() error {
	err := d.open()
	if err == nil {
		err = d.index.flush()
	}
	if err != nil {
		return d.note(err)
	}
	return nil
}

// head returns the link of the last index entry, or the zero link if some entries are not written yet.
func (d *directory) head() link {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.index.waiting) > 0 {
		return link{}
	}
	return d.index.head
}

// maintain performs pending writes and removals, and checks whether sessions can be recorded.
func (d *directory) maintain(c *Config, now time.Time) {
	d.mu.Lock()
	err := d.open()
	if err == nil { // retention comes first, because it may make room for the index
		d.overdue.retry()
		err = d.retain(c, now, probeSize)
	}
	if err == nil {
		err = d.index.flush()
	}
	d.countProtected(c.MinAge, now)
	d.mu.Unlock()
	d.free.Store(freeBytes(d.path))
	if err == nil && (d.err() != nil || d.free.Load() == 0 || fileperm.Creatable(d.probePath()) != nil) {
		err = d.probe()
	}
	_ = d.note(err)
}

// sync calls fsync on the index files that were written to. Callers that wait share the next sync.
func (d *directory) sync() {
	d.syncing.Lock()
	defer d.syncing.Unlock()
	d.mu.Lock()
	unsynced := d.index.unsynced
	d.index.unsynced = nil
	d.mu.Unlock()
	for _, path := range unsynced {
		if f, err := os.OpenFile(path, os.O_WRONLY, 0); err == nil { // retention may have removed the file
			_ = f.Sync() // a failing disk also fails the recordings, which report it
			f.Close()
		}
	}
}

// probeSize is roughly the disk space that a new recording needs.
const probeSize = 1 << 10

func (d *directory) probePath() string { return filepath.Join(d.path, ".probe") }

func (d *directory) probe() error {
	path := d.probePath()
	err := os.WriteFile(path, make([]byte, probeSize), 0o600)
	_ = os.Remove(path) // it may not have been created
	return err
}

// close flushes the index, and releases the directory's lock.
func (d *directory) close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lock == nil {
		return nil
	}
	return errors.Join(d.index.flush(), d.lock.Close())
}
