package textfile

import (
	"errors"
	"strings"
	"testing"
)

func TestPEMInAnyWhiteSpace(t *testing.T) {
	const block = "-----BEGIN EC PRIVATE KEY-----\nYSBrZXk=\n-----END EC PRIVATE KEY-----\n"
	for name, c := range map[string]struct {
		text   string
		pasted bool
	}{
		"valid":                 {"# a comment\n" + block, false},
		"cut short":             {block[:40], false},
		"another label":         {strings.Replace(block, "END EC", "END RSA", 1), false},
		"spaces for line ends":  {strings.ReplaceAll(block, "\n", " "), true},
		"no line ends":          {strings.ReplaceAll(block, "\n", ""), true},
		"indented":              {"  " + strings.ReplaceAll(block, "\n", "\n  "), true},
		"no-break spaces":       {strings.ReplaceAll(block, " ", "\u00a0"), true},
		"pasted, and no base64": {"-----BEGIN KEY----- * -----END KEY-----", false},
	} {
		want := c.text
		if c.pasted {
			want = block
		}
		if got := string(RestorePEM([]byte(c.text))); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
		if err := CheckPEM("the key", []byte(c.text)); errors.Is(err, ErrPEMWhiteSpace) != c.pasted {
			t.Errorf("%s: %v", name, err)
		}
	}
}
