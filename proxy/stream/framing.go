package stream

import (
	"bytes"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Framing finds the events in an API server's response, for a reader that buffers each event until
// it is complete.
type Framing struct{ format format }

// FramingOf returns the framing for a response's headers. It returns false if the events cannot be
// parsed.
func FramingOf(contentType, contentEncoding string) (Framing, bool) {
	f := Framing{formatOf(contentType, contentEncoding)}
	return f, f.format != noFormat
}

// Frame describes a complete event.
type Frame struct {
	Size     int    // in bytes; 0 if the event is not complete yet
	Version  uint64 // 0 if the event has no version that can be compared, or an unknown type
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

// ownPrefix begins the message of each ERROR event that kuberelay generates itself.
const ownPrefix = "kuberelay: "

// ErrorEvent returns an ERROR event of kuberelay's own, or nil if the format is not known.
func (f Framing) ErrorEvent(code int, reason metav1.StatusReason, message string) []byte {
	if f.format == noFormat {
		return nil
	}
	return errorEvent(f.format, &metav1.Status{
		APIVersion: "v1", Kind: "Status",
		Status: metav1.StatusFailure, Reason: reason, Code: int32(code), Message: ownPrefix + message,
	})
}
