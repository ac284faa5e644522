package setupcmd

import (
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestThePreviewSortsTheLinesOfAPlan(t *testing.T) {
	t.Parallel()
	for want, preview := range map[string]admin.Preview{
		"A reload changes settings that can affect access:\n  client ops (match)": {Access: []string{"client ops (match)"}},
		"A reload changes permissions:\n  bob: may now use cluster a\nA reload changes settings that can affect access:\n  issuer corp (url)": {
			Permissions: []string{"bob: may now use cluster a"}, Access: []string{"issuer corp (url)"},
		},
		"A reload changes nobody's permissions.\nThese fields take effect only at the next restart: stateFile": {Waiting: []string{"stateFile"}},
		"A reload would be rejected, and apply none of the changes:\n  why":                                    {Rejection: "why"},
	} {
		if got := comparisonText("A reload", preview); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCheckTellsRecordingsFromRights(t *testing.T) {
	const want = "A reload changes nobody's permissions.\nAfter a reload, earlier recordings stay in /a."
	if got := comparisonText("A reload", admin.Preview{Recordings: []string{"earlier recordings stay in /a"}}); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
