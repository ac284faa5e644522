package recording

import (
	"slices"
	"time"
)

// period is the precision with which [ends] knows the age of a recording.
const period = 10 * time.Minute

// ends holds the sizes of the finished recordings, bucketed by end time, oldest first. It shows how many
// bytes minAge protects without a read of the index.
type ends []periodBytes

type periodBytes struct {
	until time.Time
	bytes int64
}

func (e *ends) add(s *Session) {
	until := s.Ended.Truncate(period).Add(period)
	if len(*e) == 0 || until.After((*e)[len(*e)-1].until) {
		*e = append(*e, periodBytes{until: until})
	}
	(*e)[len(*e)-1].bytes += s.Bytes
}

// countProtected updates the number of bytes that retention may not remove: the size of the recordings
// that are running or younger than minAge.
func (d *directory) countProtected(minAge time.Duration, now time.Time) {
	for len(d.ends) > 0 && d.ends[0].until.Before(d.oldest) { // these recordings were removed
		d.ends = d.ends[1:]
	}
	var young int64
	for _, p := range slices.Backward(d.ends) {
		if minAge == 0 || now.Sub(p.until) >= minAge {
			break
		}
		young += p.bytes
	}
	d.protected.Store(d.total.Load() - d.bytes + min(young, d.bytes))
}
