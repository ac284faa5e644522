package message

import (
	"fmt"
	"strings"
	"unicode"
)

// MaxReason is the longest reason for a decision that peers accept, in bytes.
const MaxReason = 256

// CheckReason returns an error unless a person's reason can be logged, audited and sent to the peers.
func CheckReason(reason string) error {
	if len(reason) > MaxReason || strings.ContainsFunc(reason, func(c rune) bool { return !unicode.IsPrint(c) }) {
		return fmt.Errorf("reason: want at most %d bytes of printable text", MaxReason)
	}
	return nil
}
