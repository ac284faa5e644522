package recording

import (
	"slices"
	"time"
)

// period is the precision with which [ends] knows the age of a recording.
const period = 10 * time.Minute

// ends has the bytes of the finished recordings by the period of their end, oldest first. It
// tells how much minAge protects without reading the index.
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

// countProtected notes the bytes that retention may not remove: those of running recordings, and
// of those that are younger than minAge.
func (d *directory) countProtected(minAge time.Duration, now time.Time) {
	for len(d.ends) > 0 && d.ends[0].until.Before(d.oldest) { // removed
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
