package setupcmd

import (
	"testing"
)

// The lines are spelled out, because the running process may be of another release.
func TestThePreviewSortsTheLinesOfAPlan(t *testing.T) {
	t.Parallel()
	for want, lines := range map[string][]string{
		"A reload changes settings that can affect access:\n  client ops (match)": {"access may change: client ops (match)"},
		"A reload changes permissions:\n  bob: may now use cluster a\nA reload changes settings that can affect access:\n  issuer corp (url)": {
			"bob: may now use cluster a", "access may change: issuer corp (url)",
		},
		"A reload changes nobody's permissions.\nThese fields take effect only at the next restart: stateFile": {"waiting for a restart: stateFile"},
		"A reload would be rejected, and apply none of the changes:\n  why":                                    {"the whole reload would be rejected: why"},
	} {
		if got := comparisonText("A reload", lines); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCheckTellsRecordingsFromRights(t *testing.T) {
	const want = "A reload changes nobody's permissions.\nAfter a reload, earlier recordings stay in /a."
	if got := comparisonText("A reload", []string{"earlier recordings stay in /a"}); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
