package stream

import (
	"math"
)

// kind is the type of a watch event.
type kind uint8

const (
	unknown kind = iota
	added
	modified
	deleted
	bookmark
	failure // ERROR: its object is a Status
)

func kindOf(name []byte) kind {
	switch string(name) {
	case "ADDED":
		return added
	case "MODIFIED":
		return modified
	case "DELETED":
		return deleted
	case "BOOKMARK":
		return bookmark
	case "ERROR":
		return failure
	}
	return unknown
}

// event is the part of a watch event that is needed to track the client's position.
type event struct {
	kind    kind
	version uint64 // the object's resource version; 0 if it has none that can be compared
}

// versionOf parses a resource version. The versions of one resource are increasing decimal numbers
// (KEP-5504). Any other text yields 0.
func versionOf(text []byte) (version uint64) {
	if len(text) == 0 || text[0] == '0' {
		return 0
	}
	for _, c := range text {
		if c < '0' || c > '9' || version > (math.MaxUint64-9)/10 {
			return 0
		}
		version = version*10 + uint64(c-'0')
	}
	return version
}
