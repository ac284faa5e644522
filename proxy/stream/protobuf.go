package stream

import (
	"bytes"
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

// prefix is how many bytes before a protobuf event say how long it is.
const prefix = 4

// protobufLength returns how long a frame is, with its prefix. Without the whole
// prefix it is 0.
func protobufLength(p []byte) int64 {
	if len(p) < prefix {
		return 0
	}
	return prefix + int64(binary.BigEndian.Uint32(p))
}

// unknownMagic is what the API server writes before a runtime.Unknown.
const unknownMagic = "k8s\x00"

// protobufEvent finds an event's type and its object's resource version in a
// frame, of which the end may be missing: both are in the first kilobyte.
//
// Source: apimachinery, pkg/apis/meta/v1 and pkg/runtime, generated.proto:
// WatchEvent{1: type, 2: RawExtension{1: raw}}; raw is "k8s\0" and
// Unknown{2: raw}, and that is an object with ObjectMeta in 1, whose
// resourceVersion is 6.
func protobufEvent(frame []byte) (e event) {
	if len(frame) < prefix {
		return e
	}
	frame = frame[prefix:]
	e.kind = kindOf(field(frame, 1))
	object, ok := bytes.CutPrefix(field(field(frame, 2), 1), []byte(unknownMagic))
	if !ok {
		return e
	}
	e.version = versionOf(field(field(field(object, 2), 1), 6))
	return e
}

// field returns the first field of that number, as much of it as is there; nil
// when there is none.
func field(message []byte, number protowire.Number) []byte {
	for len(message) > 0 {
		n, kind, size := protowire.ConsumeTag(message)
		if size < 0 {
			return nil
		}
		message = message[size:]
		if kind != protowire.BytesType {
			if size = protowire.ConsumeFieldValue(n, kind, message); size < 0 {
				return nil
			}
			message = message[size:]
			continue
		}
		length, size := protowire.ConsumeVarint(message)
		if size < 0 {
			return nil
		}
		message = message[size:]
		length = min(length, uint64(len(message)))
		if n == number {
			return message[:length]
		}
		message = message[length:]
	}
	return nil
}
