package setupcmd

import (
	"strings"
	"testing"
)

func TestOnlyYesConfirmsANewAuthority(t *testing.T) {
	for answer, confirmed := range map[string]bool{"yes\r\n": true, "y\n": false, "": false} {
		if err := confirmNewAuthority(strings.NewReader(answer), new(strings.Builder)); (err == nil) != confirmed {
			t.Errorf("%q: %v", answer, err)
		}
	}
}
