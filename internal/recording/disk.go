package recording

import (
	"errors"
	"time"
)

const (
	// writers is how many sessions may use the disk at once. Each needs a thread while the disk hangs, and systemd
	// limits the number of threads.
	writers = 16
	// diskTimeout is how long a session waits for a write slot.
	diskTimeout = 10 * time.Second
	// maxSlotBuffer is the largest buffer that a write slot keeps. Every chunk of output fits, but a
	// long command line may not.
	maxSlotBuffer = 256 << 10
)

// disk limits concurrent writes. Each write slot has a buffer, so that idle sessions need none.
type disk chan *events

func newDisk() disk {
	d := make(disk, writers)
	for range writers {
		d <- new(events)
	}
	return d
}

var errSlowDisk = errors.New("the disk for recordings does not respond")

// take waits for a write slot, and returns its buffer. The caller returns the slot with give.
func (d disk) take() (*events, error) {
	select {
	case e := <-d:
		return e, nil
	default: // the first select avoids a timer when a slot is free
	}
	select {
	case e := <-d:
		return e, nil
	case <-time.After(diskTimeout):
		return nil, errSlowDisk
	}
}

func (d disk) give(e *events) {
	if e.lines = e.lines[:0]; cap(e.lines) > maxSlotBuffer {
		*e = events{}
	}
	d <- e
}
