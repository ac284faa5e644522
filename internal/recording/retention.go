package recording

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"
)

// kept summarises the finished recordings of a directory. They are removed in the order in which they
// ended.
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

// retain applies retention: it removes the recordings that are too old, and makes room for the given
// number of further bytes.
func (d *directory) retain(c *Config, now time.Time, more int64) error {
	for before := int64(-1); ; { // repeat, because other sessions reserve bytes meanwhile
		age := now.Sub(d.oldest)
		excess := d.total.Load() + more - c.MaxTotalBytes
		dueBySize := excess > 0 && (c.MinAge == 0 || age >= c.MinAge)
		dueByAge := c.MaxAge > 0 && age > c.MaxAge+min(c.MaxAge/10, maxOverdue)
		due := dueBySize || dueByAge
		if !due || d.bytes == 0 || d.bytes == before {
			if excess > 0 {
				return fmt.Errorf("%s: %w, and none can be removed", d.path, errQuota)
			}
			return nil
		}
		before = d.bytes
		if excess > 0 {
			excess += c.MaxTotalBytes / 20 // so that the next write has room
		}
		if err := d.remove(c, now, excess); err != nil {
			return err
		}
	}
}

// removal is what retention is about to remove.
type removal struct {
	files []string // the paths of the recordings
	days  []string // index files; all but the last are removed
	first int64    // the number of the first entry in the last of days
	left  kept
}

// plan chooses the recordings that are older than maxAge, and more until excess bytes are free.
func (d *directory) plan(c *Config, now time.Time, excess int64) (removal, error) {
	r := removal{left: kept{bytes: d.bytes, oldest: now, through: d.through}}
	next := d.index.head.number + 1
	all := len(d.index.waiting) == 0
	needed := slices.Min(slices.AppendSeq([]int64{next}, maps.Values(d.running)))
	err := readIndex(d.path, "", func(l *line) bool {
		if l.at == 1 && l.err == nil && l.Number <= needed {
			r.days = append(r.days, l.file)
			r.first = l.Number
		}
		if l.Event != eventEnd || l.Number <= d.through {
			return true
		}
		switch age := now.Sub(l.Session.Ended); {
		case c.MaxAge > 0 && age > c.MaxAge:
			d.counts.removed[byAge].Add(1)
		case d.bytes-r.left.bytes < excess && (c.MinAge == 0 || age >= c.MinAge):
			d.counts.removed[bySize].Add(1)
		default:
			r.left.oldest = l.Session.Ended
			all = false
			return false
		}
		r.files = append(r.files, filepath.Join(d.path, l.Session.File()))
		r.left.through = l.Number
		r.left.bytes -= l.Session.Bytes
		return true
	})
	if err != nil {
		r.left.oldest = d.oldest // so that the next round tries again
	} else if all {
		r.left.bytes = 0 // even if entries were lost
		if today := d.index.today(); needed == next && !slices.Contains(r.days, today) {
			r.days = append(r.days, today)
			r.first = next
		}
	}
	return r, err
}

// remove removes recordings, and the index files that no remaining recording needs.
func (d *directory) remove(c *Config, now time.Time, excess int64) error {
	_ = d.index.flush() // so that plan sees all end entries; on a full disk, the latest wait for the next round
	r, err := d.plan(c, now, excess)
	d.total.Add(r.left.bytes - d.bytes)
	d.kept = r.left
	if len(r.files) == 0 {
		return err
	}
	d.index.add(entry{Event: eventRemove, Through: d.through, First: r.first, Count: len(r.files)})
	d.notice(Notice{Removed: len(r.files)})
	if d.index.flush() == nil && len(r.days) > 0 { // on a full disk, the entry follows once there is room
		for _, day := range r.days[:len(r.days)-1] {
			r.files = append(r.files, d.index.path(day))
		}
	}
	for _, path := range r.files {
		if failed := d.overdue.attempt(path); err == nil {
			err = failed
		}
	}
	return err
}
