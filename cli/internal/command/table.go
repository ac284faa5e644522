package command

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

// WriteJSON writes v as JSON that is safe for a terminal, because its strings may come from clients.
func WriteJSON(out io.Writer, v any) error {
	document, err := json.MarshalIndent(v, "", "  ")
	if err == nil {
		_, err = out.Write(append(terminal.EscapeJSON(nil, document), '\n'))
	}
	return err
}

// ByteSize formats a size with a binary unit.
func ByteSize(n int64) string {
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

// WriteTable writes rows below a heading, or nothing if there are no rows.
func WriteTable(b *strings.Builder, heading string, rows [][]any) {
	if len(rows) == 0 {
		return
	}
	b.WriteString("\n")
	var table strings.Builder
	w := tabwriter.NewWriter(&table, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, heading)
	for _, row := range rows {
		cells := make([]string, 0, len(row))
		for _, v := range row {
			text := message.OneLine(fmt.Sprint(v))
			if text == "" {
				text = "-"
			}
			cells = append(cells, text)
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	_ = w.Flush() // a strings.Builder never fails
	for line := range strings.Lines(table.String()) {
		b.WriteString(strings.TrimRight(line, " \n") + "\n")
	}
}

// SummaryRows is how many rows of a long list are shown without -o wide.
const SummaryRows = 20

// Age returns how long ago t was, in kubectl's format; "" if t is zero.
func Age(t, now time.Time) string {
	if t.IsZero() {
		return ""
	}
	return duration.HumanDuration(max(now.Sub(t), 0))
}
