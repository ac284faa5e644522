package stream

import "bytes"

// Framing finds the events in an API server's answer, for a reader that keeps each until
// it is whole.
type Framing struct{ format format }

// FramingOf takes the headers of an answer. It reports false if its events cannot be read.
func FramingOf(contentType, contentEncoding string) (Framing, bool) {
	f := Framing{formatOf(contentType, contentEncoding)}
	return f, f.format != noFormat
}

// Frame describes a whole event.
type Frame struct {
	Size     int    // in bytes; 0: the event's end has not come
	Version  uint64 // 0: it has none that can be compared, or its type is unknown
	Bookmark bool
	Error    bool
}

// First describes the event with which p begins.
func (f Framing) First(p []byte) Frame {
	var (
		e    jsonEvent
		size int
	)
	if f.format == jsonLines {
		size = bytes.IndexByte(p, '\n') + 1
		e.scan(p[:size])
	} else if length := protobufLength(p); length <= int64(len(p)) {
		size = int(length)
		e.event = protobufEvent(p[:size])
	}
	if e.kind == unknown {
		return Frame{Size: size}
	}
	return Frame{Size: size, Version: e.version, Bookmark: e.kind == bookmark, Error: e.kind == failure}
}
