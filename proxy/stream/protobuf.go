package stream

import (
	"bytes"
	"encoding/binary"

	"github.com/kuberelay/kuberelay/internal/text/protofield"
)

// lengthPrefix is the size of the length that precedes each protobuf event.
const lengthPrefix = 4

// protobufLength returns the length of a frame, including its prefix, or 0 if the prefix is
// incomplete.
func protobufLength(p []byte) int64 {
	if len(p) < lengthPrefix {
		return 0
	}
	return lengthPrefix + int64(binary.BigEndian.Uint32(p))
}

// unknownMagic is what the API server writes before a runtime.Unknown.
const unknownMagic = "k8s\x00"

// protobufEvent finds an event's type and its object's resource version in a frame. The end of the
// frame may be missing, since both are in the first kilobyte.
//
// Source: apimachinery, pkg/apis/meta/v1 and pkg/runtime, generated.proto. The frame is
// WatchEvent{1: type, 2: RawExtension{1: raw}}. raw is "k8s\0" followed by Unknown{2: object}.
// Field 1 of the object is its ObjectMeta, in which field 6 is resourceVersion.
func protobufEvent(frame []byte) (e event) {
	if len(frame) < lengthPrefix {
		return e
	}
	frame = frame[lengthPrefix:]
	e.kind = kindOf(protofield.At(frame, 1))
	object, ok := bytes.CutPrefix(protofield.At(frame, 2, 1), []byte(unknownMagic))
	if !ok {
		return e
	}
	e.version = versionOf(protofield.At(object, 2, 1, 6))
	return e
}
