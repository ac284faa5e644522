package operatecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestTheStatusIsDegradedWhileShellsAreRefused(t *testing.T) {
	for blocks, want := range map[bool]string{true: "AND ARE REFUSED: disk full", false: "AND RUN UNRECORDED: disk full"} {
		s := admin.Status{Recording: &admin.RecordingStatus{Directory: "/d", Bytes: 3 << 19, FreeBytes: -1, Blocks: blocks, Error: "disk full"}, ShellsTotal: 2}
		table := statusTable(s, time.Now(), false)
		if !strings.Contains(table, "recordings in /d: 1.5 MiB\n") || !strings.Contains(table, "exec sessions cannot be recorded, "+strings.ToLower(want)) || !strings.Contains(table, "(2 more)") || strings.Contains(table, "ERROR: ") != blocks {
			t.Errorf("blocks %v: \n%s", blocks, table)
		}
	}
}
