package accesscmd

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/access/execsession"
	"github.com/kuberelay/kuberelay/internal/recording"
)

func TestAListWithoutADirectorySaysWhatItLacks(t *testing.T) {
	var hints strings.Builder
	if writeListHints(&hints, admin.SessionRequest{}, execsession.List{OnlyRunning: true}); !strings.HasPrefix(hints.String(), "Only running sessions are known") {
		t.Errorf("without a directory: %q", &hints)
	}
}

func TestTheStateHasTheEndOfTheClustersError(t *testing.T) {
	const cause = `"nope": executable file not found in $PATH`
	for text, want := range map[string]string{
		cause:                            "error: " + cause,
		strings.Repeat("é", 100) + cause: "error: …" + strings.Repeat("é", commandWidth-1-len(cause)) + cause,
	} {
		if got := stateOf(recording.Session{Ended: time.Now(), EndedBy: recording.EndedByExit, Error: text}); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
