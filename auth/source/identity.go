package source

import (
	"crypto/sha256"
	"encoding/binary"
)

// Identity is a digest by which two credentials or two sets of options are compared
// without keeping the secrets in them. It is never printed.
type Identity [sha256.Size]byte

// Identify returns the digest of parts. The boundaries count, so "ab", "c" differs from "a", "bc".
func Identify(parts ...string) Identity {
	h := sha256.New()
	for _, p := range parts {
		var size [8]byte
		binary.BigEndian.PutUint64(size[:], uint64(len(p)))
		h.Write(size[:])
		h.Write([]byte(p))
	}
	return Identity(h.Sum(nil))
}
