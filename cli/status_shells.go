package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// writeRecording says how full the directory of recordings is, and whether it can be written.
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
	switch {
	case r.Error == "":
	case r.Blocks:
		fmt.Fprintf(b, "EXEC SESSIONS CANNOT BE RECORDED, AND ARE REFUSED: %s\n", message.OneLine(r.Error))
	default:
		fmt.Fprintf(b, "EXEC SESSIONS CANNOT BE RECORDED, AND RUN UNRECORDED: %s\n", message.OneLine(r.Error))
	}
}

// shellRows lists who is in which pod.
func shellRows(s admin.Status, now time.Time) (rows [][]any) {
	for _, sh := range s.Shells {
		recorded := "no"
		if sh.Recorded {
			recorded = "yes"
		}
		rows = append(rows, []any{shortID(sh.ID), whoOf(sh.Client, sh.Person), sh.Cluster, sh.Namespace + "/" + sh.Pod, sh.Container, age(sh.Since, now), recorded})
	}
	if rest := s.ShellsTotal - len(s.Shells); rest > 0 {
		rows = append(rows, []any{fmt.Sprintf("(%d more)", rest)})
	}
	return rows
}

// shortID is the beginning of an Audit-Id, whose 48 random bits tell millions of shells apart.
func shortID(id string) string { return fmt.Sprintf("%.13s", id) }

// whoOf is the name that kuberelay revoke takes.
func whoOf(client, person string) string {
	if person == "" {
		return client
	}
	return client + "/" + person
}

// byteSize formats a size with a binary unit.
func byteSize(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	size, unit := float64(n)/1024, 0
	for ; size >= 1024; unit++ {
		size /= 1024
	}
	return fmt.Sprintf("%.1f %ciB", size, "KMGTPE"[unit])
}
