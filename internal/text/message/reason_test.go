package message

import (
	"strings"
	"testing"
)

func TestAReasonIsShortAndPrintable(t *testing.T) {
	longest := strings.Repeat("a", MaxReason)
	for reason, valid := range map[string]bool{"": true, "Störung 7": true, longest: true, longest + "a": false, "a\nb": false} {
		if err := CheckReason(reason); (err == nil) != valid {
			t.Errorf("%q: %v", reason, err)
		}
	}
}
