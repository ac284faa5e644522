package recording

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// kept are the finished recordings of a directory. They are removed in the order of their ends.
type kept struct {
	bytes   int64
	oldest  time.Time // when the first of them ended
	through int64     // see [entry]
}

func (k *kept) add(s *Session) {
	if k.bytes == 0 {
		k.oldest = s.Ended
	}
	k.bytes += s.Bytes
}

var errQuota = errors.New("the recordings have reached recording.maxTotalBytes")

// reserve counts bytes that are about to be written, and makes room for them.
func (d *directory) reserve(c *Config, bytes int64) error {
	if d.total.Add(bytes) <= c.MaxTotalBytes {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.retain(c, time.Now(), 0)
	if err != nil {
		d.total.Add(-bytes)
	}
	return err
}

// maxOverdue is how long after maxAge a recording may stay, so that the index is seldom read.
const maxOverdue = 10 * time.Minute

// retain removes what is too old, and makes room for more bytes.
func (d *directory) retain(c *Config, now time.Time, more int64) error {
	age, full := now.Sub(d.oldest), d.total.Load()+more > c.MaxTotalBytes
	if d.bytes > 0 && (full && age >= c.MinAge || c.MaxAge > 0 && age > c.MaxAge+min(c.MaxAge/10, maxOverdue)) {
		var excess int64
		if full { // a twentieth more, so that the next write has room
			excess = d.total.Load() + more - c.MaxTotalBytes + c.MaxTotalBytes/20
		}
		if err := d.remove(c, now, excess); err != nil {
			return err
		}
	}
	if d.total.Load()+more > c.MaxTotalBytes {
		return fmt.Errorf("%s: %w, and none can be removed", d.path, errQuota)
	}
	return nil
}

// remove removes the recordings that are older than maxAge, and more until excess bytes are free.
// The files of the index that then say nothing of what is kept go with them.
func (d *directory) remove(c *Config, now time.Time, excess int64) error {
	_ = d.index.flush() // so that all ends are read; on a full disk, the last ones wait for the next time
	var (
		files, days []string
		first       int64 // the number with which the last of the days begins
		next        = kept{bytes: d.bytes, oldest: now, through: d.through}
		needed      = slices.Min(slices.AppendSeq([]int64{d.index.head.number + 1}, maps.Values(d.running)))
	)
	err := readIndex(d.path, "", func(l *line) bool {
		if l.at == 1 && l.err == nil && l.Number <= needed {
			days, first = append(days, l.file), l.Number
		}
		if l.Event != eventEnd || l.Number <= d.through {
			return true
		}
		switch age := now.Sub(l.Session.Ended); {
		case c.MaxAge > 0 && age > c.MaxAge:
			d.counts.removed[byAge].Add(1)
		case d.bytes-next.bytes < excess && (c.MinAge == 0 || age >= c.MinAge):
			d.counts.removed[bySize].Add(1)
		default:
			next.oldest = l.Session.Ended
			return false
		}
		files, next.through, next.bytes = append(files, filepath.Join(d.path, l.Session.File())), l.Number, next.bytes-l.Session.Bytes
		return true
	})
	d.total.Add(next.bytes - d.bytes)
	if d.kept = next; len(files) == 0 {
		return err
	}
	d.index.add(entry{Event: eventRemove, Through: d.through, First: first})
	if d.index.flush() == nil && len(days) > 0 { // on a full disk, the entry follows once there is room
		for _, day := range days[:len(days)-1] {
			files = append(files, d.index.path(day))
		}
	}
	for _, path := range files {
		if failed := os.Remove(path); err == nil && !errors.Is(failed, fs.ErrNotExist) {
			err = failed
		}
	}
	return err
}
