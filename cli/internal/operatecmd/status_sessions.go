package operatecmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// writeRecording says how full the directory of recordings is.
func writeRecording(b *strings.Builder, r *admin.RecordingStatus) {
	if r == nil {
		return
	}
	fmt.Fprintf(b, "recordings in %s: %s", message.OneLine(r.Directory), command.ByteSize(r.Bytes))
	if r.MaxBytes > 0 {
		fmt.Fprintf(b, " of %s", command.ByteSize(r.MaxBytes))
	}
	if r.FreeBytes >= 0 {
		fmt.Fprintf(b, ", %s free on the disk", command.ByteSize(r.FreeBytes))
	}
	b.WriteString("\n")
}

// sessionRows lists the running exec sessions. Unless all is true, it summarizes a long list.
func sessionRows(s admin.Status, now time.Time, all bool) (rows [][]any) {
	for _, sh := range s.Shells {
		recorded := "no"
		if sh.Recorded {
			recorded = "yes"
		}
		rows = append(rows, []any{
			control.ShortID(sh.ID), control.CallerName(sh.Client, sh.Person), sh.Cluster,
			sh.Namespace + "/" + sh.Pod, sh.Container, command.Age(sh.Since, now), recorded,
		})
	}
	switch unlisted := s.ShellsTotal - len(rows); {
	case s.Redacted && unlisted > 0:
		return [][]any{{fmt.Sprintf("(%d hidden)", unlisted)}}
	case unlisted <= 0:
		return summarized(rows, "exec sessions", all)
	case all || len(rows) <= command.SummaryRows:
		return append(rows, []any{fmt.Sprintf("(%d more)", unlisted)})
	}
	return append(rows[:command.SummaryRows],
		[]any{fmt.Sprintf("(%d exec sessions; -o wide lists %d more)", s.ShellsTotal, len(rows)-command.SummaryRows)})
}
