package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// writeRecording says how full the directory of recordings is.
func writeRecording(b *strings.Builder, r *admin.RecordingStatus) {
	if r == nil {
		return
	}
	fmt.Fprintf(b, "recordings in %s: %s", message.OneLine(r.Directory), byteSize(r.Bytes))
	if r.MaxBytes > 0 {
		fmt.Fprintf(b, " of %s", byteSize(r.MaxBytes))
	}
	if r.FreeBytes >= 0 {
		fmt.Fprintf(b, ", %s free on the disk", byteSize(r.FreeBytes))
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
			shortID(sh.ID), callerName(sh.Client, sh.Person), sh.Cluster,
			sh.Namespace + "/" + sh.Pod, sh.Container, age(sh.Since, now), recorded,
		})
	}
	switch unlisted := s.ShellsTotal - len(rows); {
	case s.Redacted && unlisted > 0:
		return [][]any{{fmt.Sprintf("(%d hidden)", unlisted)}}
	case unlisted <= 0:
		return summarized(rows, "exec sessions", all)
	case all || len(rows) <= summaryRows:
		return append(rows, []any{fmt.Sprintf("(%d more)", unlisted)})
	}
	return append(rows[:summaryRows],
		[]any{fmt.Sprintf("(%d exec sessions; -o wide lists %d more)", s.ShellsTotal, len(rows)-summaryRows)})
}

// shortID returns a prefix of an Audit-Id. Its 48 random bits are enough to tell millions of sessions apart.
func shortID(id string) string { return fmt.Sprintf("%.13s", id) }

// callerName returns CLIENT or CLIENT/PERSON, as kuberelay revoke accepts it.
func callerName(client, person string) string { return revocable.OfCaller(client, person).String() }

// byteSize formats a size with a binary unit.
func byteSize(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	size := float64(n) / 1024
	unit := 0
	for ; size >= 1024; unit++ {
		size /= 1024
	}
	return fmt.Sprintf("%.1f %ciB", size, "KMGTPE"[unit])
}
