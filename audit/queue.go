package audit

import (
	"errors"

	"github.com/kuberelay/kuberelay/internal/run/batch"
)

// maxQueued is the number of bytes at which the queue is written at once.
const maxQueued = 64 << 10

// errNotWritten is the result of a line if the goroutine that was to write it has panicked.
var errNotWritten = errors.New("the audit event was not written")

// queue holds the lines that share the next write. Their callers wait for that write, so a line is
// as safe when [Log.Write] returns as if it had been written alone.
type queue struct {
	text  []byte // the lines, after the extra newline that [file.put] needs
	lines []*queued
}

// queued is a line and the result of its write. While the line is in the queue, Log.mu guards
// the result.
type queued struct {
	line
	done bool
	err  error
}

// put returns when the line has been written, by this goroutine or by another one.
func (l *Log) put(q *queued) error {
	l.enqueue(q)
	batch.Yield()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !q.done {
		l.flush()
	}
	return q.err
}

func (l *Log) enqueue(q *queued) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue.lines) == 0 {
		l.queue.text = append(l.queue.text[:0], '\n')
	}
	q.done = false
	q.err = errNotWritten
	l.queue.text = append(l.queue.text, q.b[1:]...)
	l.queue.lines = append(l.queue.lines, q)
	if len(l.queue.text) >= maxQueued {
		l.flush()
	}
}

// flush writes the queue. If the write ends early, only the lines that are not complete in the
// file fail. The caller holds l.mu.
func (l *Log) flush() {
	if len(l.queue.lines) == 0 {
		return
	}
	defer l.queue.empty() // also after a panic, so that no line is written twice
	written := 0
	err := errClosed
	if l.file != nil {
		l.beat.Within(slowWrite)
		defer l.beat.Rest()
		written, err = l.file.put(l.queue.text)
	}
	for _, q := range l.queue.lines {
		q.done = true
		q.err = nil
		if written -= len(q.b[1:]); written < 0 {
			l.lost++
			l.gap.lost++
			q.err = l.recordResult(err)
		}
	}
	if written >= 0 {
		_ = l.recordResult(nil)
	}
}

func (q *queue) empty() {
	clear(q.lines)
	q.lines = q.lines[:0]
}
