package command

import (
	"strings"
	"testing"
)

func TestTheScreenHoldsWhatFits(t *testing.T) {
	for name, tc := range map[string]struct {
		width, height int
		text, want    string
	}{
		"all of it":         {6, 3, "one\ntwo\nthree\n", "one|two|three"},
		"a line too many":   {60, 3, "one\ntwo\nthree\nfour\n", "one|two|(2 more lines: the window is too small)"},
		"a line too long":   {6, 3, "12345\n123456\nééééééé\n", "12345|1234…|éééé…"},
		"hardly anything":   {2, 1, "one\ntwo\n", "…"},
		"nothing to be cut": {5, 3, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			s := Screen{&out, func() (int, int) { return tc.width, tc.height }}
			if err := s.Show(tc.text); err != nil {
				t.Fatal(err)
			}
			got := strings.NewReplacer(home, "", clearBelow, "", clearLine+"\r\n", "|", clearLine, "").Replace(out.String())
			if got != tc.want {
				t.Errorf("%q, want %q", got, tc.want)
			}
		})
	}
}
