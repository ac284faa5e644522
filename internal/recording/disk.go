package recording

import (
	"errors"
	"time"
)

const (
	// writers is how many shells may use the disk at once. Each needs a thread while the disk
	// hangs, and systemd limits those.
	writers = 16
	// diskTimeout is how long a shell waits for its turn.
	diskTimeout = 10 * time.Second
	// maxTurnBuffer has room for any chunk of output, but not for any command line.
	maxTurnBuffer = 256 << 10
)

// disk hands out turns to write. Each comes with a buffer, so that idle shells have none.
type disk chan *events

func newDisk() disk {
	d := make(disk, writers)
	for range writers {
		d <- new(events)
	}
	return d
}

var errSlowDisk = errors.New("the disk for recordings does not answer")

// take waits for a turn, which give ends.
func (d disk) take() (*events, error) {
	select {
	case e := <-d:
		return e, nil
	default: // which saves a timer
	}
	select {
	case e := <-d:
		return e, nil
	case <-time.After(diskTimeout):
		return nil, errSlowDisk
	}
}

func (d disk) give(e *events) {
	if e.lines = e.lines[:0]; cap(e.lines) > maxTurnBuffer {
		*e = events{}
	}
	d <- e
}
