package filestate

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"go.uber.org/zap"
)

func TestEachChangeOfAKeptFileIsReportedOnce(t *testing.T) {
	var events []string
	k := Keeper{Log: zap.NewNop(), Event: func(text string) { events = append(events, text) }}
	file := func(restored bool, err error) Kept {
		return Kept{"log", "/a", func() (bool, error) { return restored, err }}
	}
	full := errors.New("full")
	for _, round := range [][]Kept{
		{file(false, nil)}, {file(true, nil)}, {file(false, nil)}, {file(false, full)}, {file(false, nil)},
		{file(false, full)}, {file(false, full), file(false, nil)}, // named twice
	} {
		k.Round(round)
	}
	want := []string{"log /a was deleted or changed, and has been recreated", "log /a cannot be used: full", "log /a can be used again", "log /a cannot be used: full"}
	if diff := cmp.Diff(want, events); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]Report{{"log", "/a", full, 1}}, k.Reports(), cmpopts.EquateErrors()); diff != "" {
		t.Errorf("reports (-want +got):\n%s", diff)
	}
	if k.Round(nil); len(k.Reports()) != 0 {
		t.Errorf("a file that is no longer used is reported: %+v", k.Reports())
	}
}
