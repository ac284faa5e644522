package resume

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"
	"sync"
)

var compressors = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, flate.BestSpeed) // the API server's level
	return w
}}

// batchSize is twice the window of DEFLATE. Events resemble each other, so many of them compress much
// better together than one by one.
const batchSize = 64 << 10

var batchBuffers = sync.Pool{New: func() any { return new([batchSize]byte) }}

// Source: RFC 1952, section 2.3, and RFC 1951, section 3.2.4.
const (
	gzipHeader = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"
	// syncBlock is an empty stored block. Go's reader returns no data before it has seen one.
	syncBlock  = "\x00\x00\x00\xff\xff"
	finalBlock = "\x01\x00\x00\xff\xff"
)

// gzipEncoder encodes a watch as one gzip member, because curl reads no more than one. It compresses
// batches of events independently, so a watch that waits, or whose client does not read, has neither a
// buffer nor a compressor.
type gzipEncoder struct {
	// memberPerBatch is for another kuberelay, which frees its decompressor between members.
	memberPerBatch bool
	// store turns compression off. It is set after the initial events: compressing each later event for each
	// client would cost more CPU than all the rest of the watch.
	store bool

	started          bool   // the header has been sent
	checksum, length uint32 // of the member's content

	batch   *[batchSize]byte // nil while the batch is empty
	batched int
}

// add appends p to the batch, and reports whether there was room.
func (e *gzipEncoder) add(p []byte) bool {
	if e.batched+len(p) > batchSize {
		return false
	}
	if len(p) > 0 {
		if e.batch == nil {
			e.batch, _ = batchBuffers.Get().(*[batchSize]byte)
		}
		e.batched += copy(e.batch[e.batched:], p)
	}
	return true
}

// encode returns the encoding of the batch followed by last, and empties the batch. It returns nil if both
// are empty.
func (e *gzipEncoder) encode(last []byte) []byte {
	var first []byte
	if e.batch != nil {
		defer batchBuffers.Put(e.batch)
		first = e.batch[:e.batched]
		e.batch = nil
		e.batched = 0
	}
	size := len(first) + len(last)
	if size == 0 {
		return nil
	}
	var out []byte
	if !e.started || e.memberPerBatch {
		out = []byte(gzipHeader)
		e.started = true
		e.checksum = 0
		e.length = 0
	}
	e.checksum = crc32.Update(crc32.Update(e.checksum, crc32.IEEETable, first), crc32.IEEETable, last)
	e.length += uint32(size)
	switch {
	case e.memberPerBatch:
		return e.appendTrailer(appendCompressed(out, first, last))
	case e.store:
		out = slices.Grow(out, size+3*len(syncBlock))
		return append(appendStored(appendStored(out, first), last), syncBlock...)
	}
	return appendCompressed(out, first, last)
}

// end returns the bytes that complete the encoding. The batch has to be empty.
func (e *gzipEncoder) end() []byte {
	switch {
	case e.memberPerBatch:
		return nil
	case e.started:
		return e.appendTrailer(nil)
	}
	return e.appendTrailer([]byte(gzipHeader))
}

func (e *gzipEncoder) appendTrailer(out []byte) []byte {
	out = binary.LittleEndian.AppendUint32(append(out, finalBlock...), e.checksum)
	return binary.LittleEndian.AppendUint32(out, e.length)
}

// appendCompressed appends DEFLATE blocks that refer to no earlier bytes, and end with a sync flush.
func appendCompressed(out, first, last []byte) []byte {
	w, _ := compressors.Get().(*flate.Writer)
	defer compressors.Put(w)
	buffer := bytes.NewBuffer(out) // writes to it do not fail
	w.Reset(buffer)
	_, _ = w.Write(first)
	_, _ = w.Write(last)
	_ = w.Flush()
	return buffer.Bytes()
}

// appendStored appends DEFLATE blocks that hold p as it is.
func appendStored(out, p []byte) []byte {
	for block := range slices.Chunk(p, math.MaxUint16) {
		out = binary.LittleEndian.AppendUint16(append(out, 0), uint16(len(block)))
		out = binary.LittleEndian.AppendUint16(out, ^uint16(len(block)))
		out = append(out, block...)
	}
	return out
}
