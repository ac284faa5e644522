package audit

import (
	"errors"
	"strings"
	"syscall"
	"testing"
)

// queuedBefore puts an event into the queue, as a Write does that has not come to its write yet.
func queuedBefore(l *Log, e *Event) *queued {
	q := new(queued)
	q.encode(e)
	l.enqueue(q)
	return q
}

func TestOfASharedWriteOnlyIncompleteLinesFail(t *testing.T) {
	text := string(encoded(typicalEvent()))
	for _, torn := range []bool{false, true} {
		for whole := range 4 {
			for _, more := range []int{0, 1, len(text) - 1} {
				d, want := &disk{free: whole*len(text) + more}, strings.Repeat(text, whole)
				l := openOn(t, d, Options{})
				if l.file.torn = torn; torn {
					d.free, want = d.free+1, "\n"+want
				}
				first, second := queuedBefore(l, typicalEvent()), queuedBefore(l, typicalEvent())
				third := l.Write(typicalEvent())
				if d.calls != 1 || !first.done || !second.done || !strings.HasPrefix(d.String(), want) {
					t.Fatalf("%d writes, want one that begins with %d lines:\n%s", d.calls, whole, d.String())
				}
				for i, err := range []error{first.err, second.err, third, l.Healthy()} {
					if fails := min(i, 2) >= whole; fails && !errors.Is(err, syscall.ENOSPC) || !fails && err != nil {
						t.Errorf("with room for %d lines and %d bytes (torn: %v), result %d is %v", whole, more, torn, i, err)
					}
				}
				if l.gap.lost != 3-whole {
					t.Errorf("with room for %d of 3 lines, %d count as lost", whole, l.gap.lost)
				}
			}
		}
	}
}

func TestClosingWritesTheQueue(t *testing.T) {
	l, path := open(t, Options{})
	q := queuedBefore(l, typicalEvent())
	if err := errors.Join(l.Close(), q.err); err != nil || len(auditIDs(t, path)) != 1 {
		t.Errorf("error %v, and the file has:\n%s", err, content(t, path))
	}
}

func TestAFullQueueIsWrittenAtOnce(t *testing.T) {
	d := &disk{free: 1 << 20}
	l := openOn(t, d, Options{})
	for range maxQueued/len(encoded(typicalEvent())) + 1 {
		queuedBefore(l, typicalEvent())
	}
	if d.calls != 1 || len(l.queue.lines) != 0 {
		t.Errorf("%d writes and %d lines in the queue, want 1 and 0", d.calls, len(l.queue.lines))
	}
}

// panicking is a file whose first write panics.
type panicking struct{ disk }

func (p *panicking) Write(b []byte) (int, error) {
	if p.calls == 0 {
		p.calls++
		panic("planted")
	}
	return p.disk.Write(b)
}

func TestAfterAPanicTheQueuedLinesHaveFailed(t *testing.T) {
	d := &panicking{disk{free: 1 << 20}}
	l := openOn(t, d, Options{})
	q := queuedBefore(l, typicalEvent())
	func() {
		defer func() {
			if recover() == nil {
				t.Error("the write did not panic")
			}
		}()
		_ = l.Write(typicalEvent())
	}()
	if err := l.Write(typicalEvent()); err != nil || q.err == nil || strings.Count(d.String(), "\n") != 1 {
		t.Errorf("the queued line's error is %v and the next one's %v, want only the next line written:\n%s", q.err, err, d.String())
	}
}
