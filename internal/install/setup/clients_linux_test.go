package setup

import (
	"fmt"
	"strings"
	"testing"
)

func noRoles(*AddedUser) error { return nil }

// hashOf returns a token's hash that consists of one digit.
func hashOf(digit string) string { return strings.Repeat(digit, 64) }

// withClient adds the client job, whose tokens are given as #DIGIT.
func withClient(t *testing.T, file, match string) {
	for _, digit := range []string{"1", "2", "3"} {
		match = strings.ReplaceAll(match, "#"+digit, fmt.Sprintf("tokenSHA256: %q", hashOf(digit)))
	}
	edit(t, file, "\nclients:\n", "\nclients:\n- {name: job, match: ["+match+"]}\n")
}
