package transport

import "errors"

// An encrypted message of memberlist begins with its version, which is not authenticated.
// Peers send 1. With 0 in its place, a recorded message still decrypts, memberlist 0.7.0
// takes its last byte for the length of a padding, and panics on a goroutine that no guard
// can reach. So version 0 never gets there.
//
// Source: memberlist's label.go, net.go and security.go.
const (
	labelMark     = 244 // then the label's length, and the label
	encryptedMark = 10  // in a stream; then four bytes of length, and the version
	// maxPreamble is the most that a stream has up to and including the version.
	maxPreamble = 2 + 255 + 6
)

var errDowngraded = errors.New("the message claims an obsolete encryption")

// downgradedPacket reports whether a packet claims version 0. memberlist drops one without
// a label before it looks.
func downgradedPacket(p []byte) bool {
	rest := afterLabel(p)
	return len(rest) > 0 && len(rest) < len(p) && rest[0] == 0
}

// downgradedStream reports the same of a stream's beginning. An answer has no label, and
// each direction has one message.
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
