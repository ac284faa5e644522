package admin

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestAPreviewHasTheLinesOfThePreviousRelease(t *testing.T) {
	for _, c := range []struct {
		preview Preview
		lines   []string
	}{
		{Preview{}, nil},
		{Preview{Rejection: "why"}, []string{"the whole reload would be rejected: why"}},
		{
			Preview{
				Permissions: []string{"bob: may now use cluster a"},
				Recordings:  []string{"earlier recordings stay in /a"},
				Access:      []string{"issuer corp (url)"},
				Waiting:     []string{"admin", "stateFile"},
			},
			[]string{
				"bob: may now use cluster a",
				"earlier recordings stay in /a",
				"access may change: issuer corp (url)",
				"waiting for a restart: admin, stateFile",
			},
		},
	} {
		if diff := cmp.Diff(c.lines, c.preview.Lines()); diff != "" {
			t.Errorf("lines (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(c.preview, parsePreview(c.lines)); diff != "" {
			t.Errorf("parsed (-want +got):\n%s", diff)
		}
	}
}

func TestAPreviewArrivesWithoutBeingParsed(t *testing.T) {
	want := Preview{Permissions: []string{"access may change: is a client's name"}}
	client := NewClient(newControlled(t, func(o *ControlOptions) {
		o.Operations.Compare = func(string) (Preview, error) { return want, nil }
	}).socket)
	defer client.Close()
	if got, err := client.Compare(t.Context(), nil); err != nil || !cmp.Equal(got, want) {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
}
