// Package protofield finds a field in a protobuf message whose end may be missing.
package protofield

import "google.golang.org/protobuf/encoding/protowire"

// At follows a path of field numbers through nested messages. It returns the bytes of the last field, which may be
// truncated, or nil if there is no such field.
func At(message []byte, path ...protowire.Number) []byte {
	for _, number := range path {
		message = field(message, number)
	}
	return message
}

// field returns the first length-delimited field with the given number.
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
