package audit

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"
	"uuid"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// gap describes missing events that no gap event has reported yet.
type gap struct {
	lost    int    // events that could not be written
	deleted bool   // the file was deleted or replaced, with the events in it
	carried []byte // events recovered from that file, to be written to the next one
}

// Keep makes sure that events go to the log's path; call it about once a second. If the file was
// renamed, deleted or replaced, Keep reopens the path. If events are missing, it writes a gap event.
// That write also detects when a full disk has room again.
//
// restored reports that the file had been deleted or replaced. The error is why the path
// cannot be opened, or events cannot be written. Events still go to a renamed file in the
// meantime; after a deletion, Write fails.
func (l *Log) Keep() (restored bool, err error) {
	if l == nil {
		return false, nil
	}
	if l.needsReopen() {
		err = l.Reopen()
	}
	restored = l.recordGap()
	if failure := l.Healthy(); failure != nil {
		err = failure
	}
	if errors.Is(err, errClosed) {
		return restored, nil // the log was closed in the meantime
	}
	return restored, err
}

// needsReopen reports whether the path no longer refers to the open file, or the file's mode or owner
// has changed.
func (l *Log) needsReopen() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file == nil || l.file.info == nil {
		return l.file != nil && l.gap.deleted
	}
	l.beat.Within(slowWrite)
	defer l.beat.Rest()
	current, err := os.Stat(l.path)
	if err != nil || !os.SameFile(current, l.file.info) {
		return true
	}
	if current.Size() < l.file.seen { // as after logrotate's copytruncate
		l.files.Add(1)
	}
	l.file.seen = current.Size()
	return current.Mode() != l.file.info.Mode() || !fileperm.SameOwner(current, l.file.info)
}

// Reopen opens the log's path again, after the file was renamed, and closes the
// old file. No event is lost. If the path cannot be opened, the old file stays
// in use unless it was deleted, and the error says so.
func (l *Log) Reopen() error {
	if l == nil || l.path == StandardOutput {
		return nil
	}
	l.reopening.Lock()
	defer l.reopening.Unlock()
	next, err := l.options.open(l.path)

	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.file
	if old == nil {
		if err == nil {
			err = next.w.Close()
		}
		return errors.Join(fmt.Errorf("audit log %s: %w", l.path, errClosed), err)
	}
	l.beat.Within(slowWrite)
	defer l.beat.Rest()
	if last, deleted := old.deleted(); deleted {
		l.gap.deleted = true
		l.gap.carried = append(l.gap.carried, last...)
	} else if _, none := old.w.(missing); err != nil && !none {
		return fmt.Errorf("cannot reopen the audit log; still writing to the old file: %w", err)
	}
	closeErr := old.w.Close() // close it before writing: a deleted file uses disk space until then
	if err != nil {
		err = fmt.Errorf("was deleted, and cannot be created again: %w", err)
		l.file = &file{w: missing{err}}
		return fmt.Errorf("audit log %s: %w", l.path, err)
	}
	if !next.continues(old) {
		l.files.Add(1)
	}
	l.file = next
	_ = l.writeCarried() // Keep retries after a failure
	if closeErr != nil {
		return fmt.Errorf("audit log %s: switched to the new file, but the old one may lack its last events: %w",
			l.path, closeErr)
	}
	return nil
}

// FileNumber grows whenever the log continues in a file that lacks its earlier events: after a rotation, a deletion or
// a truncation. It never blocks.
func (l *Log) FileNumber() uint64 {
	if l == nil {
		return 0
	}
	return l.files.Load()
}

// missing replaces a deleted file that could not be recreated. Every write to it fails.
type missing struct{ why error }

func (m missing) Write([]byte) (int, error) { return 0, m.why }
func (missing) Close() error                { return nil }

// writeCarried writes the events that were saved from a deleted file. The caller holds l.mu.
func (l *Log) writeCarried() error {
	for line := range bytes.Lines(l.gap.carried) {
		if _, err := l.file.put(append([]byte{'\n'}, line...)); err != nil {
			return err
		}
		l.gap.carried = l.gap.carried[len(line):]
	}
	l.gap.carried = nil
	return nil
}

// The annotations of the event that marks a gap.
const (
	annotationLost    = "kuberelay/events-lost"  // in an event with the verb gap, how many events could not be written
	annotationDeleted = "kuberelay/file-deleted" // in an event with the verb gap, whether the log's file was deleted
)

// recordGap writes a gap event if events are missing. It returns true if it wrote one for a deleted file.
func (l *Log) recordGap() (deleted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hasGap := l.gap.lost != 0 || l.gap.deleted
	if l.file == nil || !hasGap {
		return false
	}
	now := time.Now()
	e := Event{
		Stage: StageResponseComplete, AuditID: uuid.New().String(), Verb: "gap",
		User: User{Username: "kuberelay"}, RequestReceived: now, Timestamp: now,
		Annotations: []Annotation{
			{annotationLost, strconv.Itoa(l.gap.lost)}, {annotationDeleted, strconv.FormatBool(l.gap.deleted)},
		},
	}
	text := line{host: l.options.Host}
	text.encode(&e)
	l.beat.Within(slowWrite)
	defer l.beat.Rest()
	err := l.writeCarried()
	if err == nil {
		_, err = l.file.put(text.b)
	}
	if l.recordResult(err) != nil {
		return false
	}
	deleted = l.gap.deleted
	l.gap = gap{}
	return deleted
}
