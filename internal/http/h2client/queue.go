package h2client

import "sync"

// queue holds bytes that wait for their reader. It has no memory while it is empty,
// and no more for many small frames than for one large one.
type queue struct {
	first, last *chunk
	size        int
}

type chunk struct {
	next     *chunk
	from, to int
	bytes    [2<<10 - 32]byte // with the rest, and the allocator's header, 2 KiB
}

var chunks = sync.Pool{New: func() any { return new(chunk) }}

func (q *queue) write(p []byte) {
	q.size += len(p)
	for len(p) > 0 {
		if q.last == nil || q.last.to == len(q.last.bytes) {
			c, _ := chunks.Get().(*chunk)
			if q.last == nil {
				q.first = c
			} else {
				q.last.next = c
			}
			q.last = c
		}
		n := copy(q.last.bytes[q.last.to:], p)
		q.last.to += n
		p = p[n:]
	}
}

func (q *queue) read(p []byte) (n int) {
	for n < len(p) && q.first != nil {
		c := q.first
		m := copy(p[n:], c.bytes[c.from:c.to])
		n += m
		if c.from += m; c.from == c.to {
			q.releaseFirst()
		}
	}
	q.size -= n
	return n
}

func (q *queue) clear() {
	for q.size = 0; q.first != nil; {
		q.releaseFirst()
	}
}

func (q *queue) releaseFirst() {
	c := q.first
	if q.first = c.next; q.first == nil {
		q.last = nil
	}
	c.next = nil
	c.from = 0
	c.to = 0
	chunks.Put(c)
}
