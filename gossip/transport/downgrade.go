package transport

import "errors"

// An encrypted message of memberlist begins with a version byte, which is not authenticated. Peers
// send version 1. If that byte is changed to 0 in a recorded message, the message still decrypts.
// memberlist 0.7.0 then takes the last byte for the length of a padding, and panics on a goroutine
// that no guard covers. So the transport never lets version 0 reach memberlist.
//
// Source: memberlist's label.go, net.go and security.go.
const (
	labelMark     = 244 // then the label's length, and the label
	encryptedMark = 10  // in a stream; then four bytes of length, and the version
	// maxPreamble is the most bytes that a stream has up to and including the version.
	maxPreamble = 2 + 255 + 6
)

var errDowngraded = errors.New("the message claims an obsolete encryption")

// downgradedPacket reports whether a packet claims version 0. Packets without a label need no
// check, because memberlist drops them before it reads the version.
func downgradedPacket(p []byte) bool {
	rest := afterLabel(p)
	return len(rest) > 0 && len(rest) < len(p) && rest[0] == 0
}

// downgradedStream reports whether the beginning of a stream claims version 0. A response has no label. Each
// direction carries only one message, so the rest needs no check.
func downgradedStream(p []byte) bool {
	rest := afterLabel(p)
	return len(rest) > 5 && rest[0] == encryptedMark && rest[5] == 0
}

func afterLabel(p []byte) []byte {
	if len(p) < 2 || p[0] != labelMark {
		return p
	}
	return p[min(len(p), 2+int(p[1])):]
}
