package resume

import (
	"bytes"
	"compress/gzip"
	"sync"
)

var compressors = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the API server's level
	return w
}}

// batchSize is twice the window of DEFLATE. Events resemble each other, so a gzip member with many of
// them is much smaller than a member for each.
const batchSize = 64 << 10

var batchBuffers = sync.Pool{New: func() any { return new([batchSize]byte) }}

// batch collects events for one gzip member, for as long as more can be read without waiting. Nothing
// is kept from one member to the next, so a watch that waits, or whose client does not read, has
// neither a buffer nor a compressor.
type batch struct {
	buffer *[batchSize]byte // nil while the batch is empty
	size   int
}

// add reports whether the batch had room for p.
func (b *batch) add(p []byte) bool {
	if b.size+len(p) > batchSize {
		return false
	}
	if len(p) > 0 {
		if b.buffer == nil {
			b.buffer, _ = batchBuffers.Get().(*[batchSize]byte)
		}
		b.size += copy(b.buffer[b.size:], p)
	}
	return true
}

// compress empties the batch, and returns a gzip member with its bytes and then last. It returns nil if
// there are no bytes.
func (b *batch) compress(last []byte) []byte {
	if b.size+len(last) == 0 {
		return nil
	}
	w, _ := compressors.Get().(*gzip.Writer)
	defer compressors.Put(w)
	var member bytes.Buffer // writes to it do not fail
	if w.Reset(&member); b.buffer != nil {
		_, _ = w.Write(b.buffer[:b.size])
		batchBuffers.Put(b.buffer)
		*b = batch{}
	}
	_, _ = w.Write(last)
	// Without a flush, Go's reader holds the end of a member back until the next member begins.
	// Source: k8s.io/apiserver, pkg/endpoints/handlers/watch.go (perFlushGzipWriter).
	_ = w.Flush()
	_ = w.Close()
	return member.Bytes()
}
