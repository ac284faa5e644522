package operatecmd

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

func TestATokenIsReadAsPeopleHaveIt(t *testing.T) {
	for _, text := range []string{"a.b.c", "a.b.c\n", "\ufeffa.b.c\r\n", "Bearer a.b.c\n", `{"kind":"ExecCredential","status":{"token":"a.b.c"}}`} {
		if got, err := readToken("-", strings.NewReader(text)); err != nil || got.Reveal() != "a.b.c" {
			t.Errorf("%q: %q, %v", text, got.Reveal(), err)
		}
	}
	for _, text := range []string{"", "canary\ncanary", "\xff\xfec\x00", strings.Repeat("canary", int(bounded.Token))} {
		if _, err := readToken("-", strings.NewReader(text)); err == nil || strings.Contains(err.Error(), "canary") {
			t.Errorf("%.20q: %v, want an error without the text", text, err)
		}
	}
	if _, err := readToken("canary-in-place-of-a-file", nil); err == nil || strings.Contains(err.Error(), "canary") {
		t.Errorf("%v, want an error without the name", err)
	}
}
