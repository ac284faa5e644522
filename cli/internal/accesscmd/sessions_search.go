package accesscmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/recording/playback"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

func newSessionsSearch(s command.Streams) *cobra.Command {
	var r castReader
	var ignoreCase bool
	filter := sessionFilter{Action: "search"}
	cmd := &cobra.Command{
		Use:   "search TEXT [--since=TIME] [--ignore-case] [-o json]",
		Short: "Search recordings for text",
		Long: `Search the output, recorded input and command of each exec session, and print
every line that contains TEXT, oldest session first. To replay a match, run:

  kuberelay sessions play ID --from=OFFSET

TEXT is matched literally, except that repeated spaces count as one. It is not
sent to the daemon. The filters are the same as for "kuberelay sessions list".
Encrypted, damaged and missing recordings are reported on standard error.

The exit code is 0 if TEXT was found, 1 if it was not, and 4 if the daemon does
not respond.`,
		Example: `# Find who dropped a table in the last week
COMMAND 'drop table' --ignore-case --since=7d

# Search copies of two hosts' recordings
COMMAND passwd --directory=host-a --directory=host-b`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.Exactly("TEXT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			search, err := playback.NewSearch(args[0], ignoreCase)
			if err = cmp.Or(err, filter.check()); err != nil {
				return command.NewUsageError(cmd, err)
			}
			source, err := r.source("")
			if err != nil {
				return err
			}
			search.Identities = source.Identities
			out := searchOutput{Streams: s, asJSON: filter.output == "json", screen: command.TerminalScreen(s.Err)}
			search.Found = out.match
			search.Problem = out.problem
			search.Progress = out.progress
			var totals playback.Totals
			err = r.ask(cmd.Context(), cmd, filter.SessionRequest, func(bundle io.Reader) (err error) {
				defer out.clearProgress()
				totals, err = search.Run(bundle)
				return err
			})
			if err != nil {
				return err
			}
			summary := fmt.Sprintf("Found %s in %s",
				message.Count(totals.Matches, "line"), message.Count(totals.Recordings, "recording"))
			if totals.Problems > 0 {
				summary += fmt.Sprintf(", but the search is incomplete: see the %s above",
					message.Count(totals.Problems, "warning"))
			}
			fmt.Fprintln(s.Err, summary+".")
			if totals.Matches == 0 {
				return command.ErrNo
			}
			return nil
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().BoolVar(&ignoreCase, "ignore-case", false, "If true, the search is case-insensitive.")
	filter.addFlags(cmd, 0)
	r.addFlags(cmd)
	return cmd
}

// progressInterval is how often the progress of a search is shown.
const progressInterval = 200 * time.Millisecond

// searchOutput prints the results of a search as they come.
type searchOutput struct {
	command.Streams
	asJSON  bool
	widths  []int           // of the table's columns so far; nil before the first row
	screen  *command.Screen // standard error, if that is a terminal
	shown   bool            // the progress is on the screen
	shownAt time.Time
}

func (o *searchOutput) match(m playback.Match) error {
	o.clearProgress()
	h := m.Session
	offset := m.Offset.Truncate(time.Second)
	at := h.Started.Add(m.Offset)
	if o.asJSON {
		document, _ := json.Marshal(struct { // plain data always marshals
			Time    time.Time          `json:"time"`
			Offset  string             `json:"offset"`
			In      string             `json:"in"`
			Line    string             `json:"line"`
			Session *recording.Session `json:"session"`
		}{at, offset.String(), m.In, m.Line, h})
		_, err := o.Out.Write(append(terminal.EscapeJSON(nil, document), '\n'))
		return err
	}
	cells := []string{
		control.ShortID(h.ID), offset.String(), at.Local().Format(time.RFC3339),
		control.CallerName(h.Client, h.Person), h.Host, h.Cluster, h.Namespace + "/" + h.Pod, m.In,
	}
	for i := range cells {
		cells[i] = cmp.Or(message.OneLine(cells[i]), "-")
	}
	var text string
	if o.widths == nil {
		o.widths = []int{0, len("1h23m45s"), 0, 0, 0, 0, 0, len(playback.InCommand)}
		o.row(cells)
		text = o.row([]string{"ID", "OFFSET", "TIME", "CLIENT", "HOST", "CLUSTER", "POD", "IN"}) + "LINE\n"
	}
	_, err := io.WriteString(o.Out, text+o.row(cells)+m.Line+"\n")
	return err
}

// row pads each cell to the widest so far.
func (o *searchOutput) row(cells []string) string {
	var b strings.Builder
	for i, cell := range cells {
		o.widths[i] = max(o.widths[i], utf8.RuneCountInString(cell))
		fmt.Fprintf(&b, "%-*s  ", o.widths[i], cell)
	}
	return b.String()
}

func (o *searchOutput) problem(name, why string) {
	o.clearProgress()
	fmt.Fprintln(o.Err, "warning:", message.OneLine(name+": "+why))
}

func (o *searchOutput) progress(done, total recording.BundleHeader) {
	if o.screen == nil || time.Since(o.shownAt) < progressInterval {
		return
	}
	width, _ := o.screen.Size()
	text := fmt.Sprintf("Searching: %d of %d recordings, %s of %s",
		done.Recordings, total.Recordings, command.ByteSize(done.Bytes), command.ByteSize(max(total.Bytes, done.Bytes)))
	fmt.Fprint(o.Err, "\r"+command.Cut(text, width-1)+"\x1b[K")
	o.shown = true
	o.shownAt = time.Now()
}

func (o *searchOutput) clearProgress() {
	if o.shown {
		fmt.Fprint(o.Err, "\r\x1b[K")
		o.shown = false
	}
}
