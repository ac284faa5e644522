package accesscmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/access/execsession"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

const (
	// defaultLimit is how many exec sessions are listed.
	defaultLimit = 100
	// commandWidth is the maximum width of a command or an error in the table.
	commandWidth = 60
)

func newSessionsList(s command.Streams) *cobra.Command {
	var a archive
	filter := sessionFilter{Action: "list"}
	cmd := &cobra.Command{
		Use:   "list [--since=TIME] [--running] [-o json]",
		Short: "List running and recorded exec sessions",
		Long: `List all running exec sessions and all recorded ones, oldest first. The table
truncates IDs and commands; use -o json for details.

TIME is a duration before now (90m, 24h, 7d), a local date or time (2026-03-01,
2026-03-01T14:30), or an RFC 3339 timestamp (2026-03-01T14:30:00Z). With
--until, a date means the end of that day.

STATE is one of:

  running      The session is still open.
  exit N       The command exited with code N.
  error: TEXT  The cluster reported an error. Use -o json for the full text.
  ended: WHY   The session was disconnected by the client, the upstream (the API
               server), an operator, a kuberelay crash or a recording failure,
               or for a reason such as revoked or shutdown. Its processes in
               the pod may have kept running.
  detached     The output of an attach session ended. Kubernetes does not report
               the container's exit code.

RECORDING shows none, yes (still recording) or the file size. It also shows
whether the recording is encrypted or INCOMPLETE. To see why a part is missing,
run "kuberelay sessions play".

For a session from "kubectl debug", the last column also shows the image.`,
		Example: `# List the running sessions
COMMAND --running

# List one person's sessions from the last week
COMMAND --person=corp:ann --since=7d`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := filter.check(); err != nil {
				return command.NewUsageError(cmd, err)
			}
			r := filter.SessionRequest
			var list execsession.List
			if err := a.fetch(cmd.Context(), cmd, r, &list); err != nil {
				return err
			}
			defer writeListHints(s.Err, r, list)
			return writeSessions(s, list, filter.output == "json", len(a.directories) > 1)
		},
	}
	filter.addFlags(cmd, defaultLimit)
	a.addFlags(cmd)
	return cmd
}

// sessionFilter has the flags that list and search share.
type sessionFilter struct {
	admin.SessionRequest
	output string
}

func (r *sessionFilter) addFlags(cmd *cobra.Command, limit int) {
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&r.Client, "client", "", "Only include sessions of this client or CLIENT/PERSON.")
	fs.StringVar(&r.Person, "person", "", "Only include sessions of this person.")
	fs.StringVar(&r.Cluster, "cluster", "", "Only include sessions in this cluster.")
	fs.StringVarP(&r.Namespace, "namespace", "n", "", "Only include sessions in this namespace.")
	fs.StringVar(&r.Pod, "pod", "", "Only include sessions in this POD or NAMESPACE/POD.")
	fs.Var(timeFlag{Time: &r.Since}, "since", "Only include sessions that ran at or after this TIME.")
	fs.Var(timeFlag{Time: &r.Until, endOfDay: true}, "until", "Only include sessions that ran at or before this TIME.")
	fs.BoolVar(&r.Running, "running", false, "If true, only include running sessions.")
	fs.IntVar(&r.Limit, "limit", limit, "Number of most recent sessions to include. 0 means all.")
	fs.StringVarP(&r.output, "output", "o", "table", "Output format. One of (table|json).")
	command.Complete(cmd, "output", "table", "json")
	for _, name := range []string{"client", "person", "cluster", "namespace", "pod", "since", "until", "limit"} {
		command.Complete(cmd, name)
	}
}

// check validates the flags, and splits CLIENT/PERSON and NAMESPACE/POD.
func (r *sessionFilter) check() error {
	switch {
	case r.output != "table" && r.output != "json":
		return fmt.Errorf("--output %q: want table or json", r.output)
	case r.Limit < 0:
		return fmt.Errorf("--limit %d: want 0 or more", r.Limit)
	case !r.Until.IsZero() && r.Until.Before(r.Since):
		return errors.New("--until is before --since")
	}
	// Accept values copied from the table.
	if client, person, both := revocable.Name(r.Client).Split(); both {
		if r.Person != "" && r.Person != person {
			return errors.New("--client and --person name different people")
		}
		r.Client = client
		r.Person = person
	}
	if namespace, pod, both := strings.Cut(r.Pod, "/"); both {
		if r.Namespace != "" && r.Namespace != namespace {
			return errors.New("--pod and --namespace name different namespaces")
		}
		r.Namespace = namespace
		r.Pod = pod
	}
	return nil
}

// writeListHints says why exec sessions may be missing from a list.
func writeListHints(w io.Writer, r admin.SessionRequest, list execsession.List) {
	if list.More {
		fmt.Fprintln(w, "There are earlier sessions: raise --limit, or use --until.")
	}
	if list.OnlyRunning && !r.Running {
		fmt.Fprintln(w, "Only running sessions are known: the configuration has no recording.directory.")
	}
	if len(list.Sessions) == 0 && r.Person != "" && r.Client == "" {
		fmt.Fprintf(w, "A person is what follows the slash in the column CLIENT. For a client, use %s.\n",
			terminal.Quote([]string{"--client=" + r.Person}))
	}
}

func writeSessions(s command.Streams, list execsession.List, asJSON, withHosts bool) error {
	if asJSON {
		return command.WriteJSON(s.Out, list)
	}
	if len(list.Sessions) == 0 {
		_, err := fmt.Fprintln(s.Err, "No session matches.")
		return err
	}
	var rows [][]any
	now := time.Now()
	for _, h := range list.Sessions {
		row := []any{
			control.ShortID(h.ID), h.Started.Local().Format(time.RFC3339),
			duration.HumanDuration(max(cmp.Or(h.Ended, now).Sub(h.Started), 0)),
			control.CallerName(h.Client, h.Person), h.Cluster, h.Namespace + "/" + h.Pod,
			stateOf(h), recordingOf(h), command.Cut(commandOf(h), commandWidth),
		}
		if withHosts {
			row = slices.Insert(row, 4, any(h.Host))
		}
		rows = append(rows, row)
	}
	heading := "ID\tSTARTED\tLASTED\tCLIENT\tCLUSTER\tPOD\tSTATE\tRECORDING\tCOMMAND"
	if withHosts {
		heading = strings.Replace(heading, "CLUSTER", "HOST\tCLUSTER", 1)
	}
	var b strings.Builder
	command.WriteTable(&b, heading, rows)
	_, err := io.WriteString(s.Out, b.String()[1:])
	return err
}

// commandOf returns the command of an exec session. For an attach session, it returns the container's
// image and command, if known.
func commandOf(s recording.Session) string {
	switch {
	case s.Image != "":
		return strings.TrimSpace(fmt.Sprintf("(%s %s) %s",
			s.Subresource, terminal.Quote([]string{s.Image}), terminal.Quote(s.Command)))
	case len(s.Command) == 0:
		return "(" + s.Subresource + ")"
	}
	return terminal.Quote(s.Command)
}

func stateOf(s recording.Session) string {
	switch {
	case s.Ended.IsZero():
		return "running"
	case s.ExitCode != nil && (s.Subresource != "attach" || *s.ExitCode != 0): // a stored 0 says nothing for an attach
		return fmt.Sprint("exit ", *s.ExitCode)
	case s.Error != "": // keep the end of the text, which names the cause
		text := []rune(s.Error)
		if len(text) > commandWidth {
			text = append([]rune("…"), text[len(text)-commandWidth+1:]...)
		}
		return "error: " + string(text)
	case s.EndedBy == recording.EndedByExit && s.Subresource == "attach":
		return "detached"
	case s.EndedBy != "":
		return "ended: " + s.EndedBy
	}
	return "ended"
}

func recordingOf(s recording.Session) string {
	if !s.Recorded {
		return "none"
	}
	var parts []string
	if s.Bytes > 0 {
		parts = append(parts, command.ByteSize(s.Bytes))
	}
	if s.Encrypted {
		parts = append(parts, "encrypted")
	}
	if s.Failure != "" {
		parts = append(parts, "INCOMPLETE")
	}
	return cmp.Or(strings.Join(parts, ", "), "yes")
}

// timeFlag is a flag for a time in the past.
type timeFlag struct {
	*time.Time
	endOfDay bool // a date without a time means the end of that day
}

func (timeFlag) Type() string { return "string" }

func (m timeFlag) String() string {
	if m.IsZero() {
		return ""
	}
	return m.Format(time.RFC3339)
}

func (m timeFlag) Set(text string) error {
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		*m.Time = time.Now().Add(-ago)
		return nil
	}
	if days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 16); err == nil && strings.HasSuffix(text, "d") {
		*m.Time = time.Now().AddDate(0, 0, -int(days))
		return nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if at, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), time.Local); err == nil {
			if layout == time.DateOnly && m.endOfDay {
				at = at.AddDate(0, 0, 1).Add(-time.Nanosecond)
			}
			*m.Time = at
			return nil
		}
	}
	return errors.New("want a duration such as 24h or 7d, or a time such as 2026-03-01 or 2026-03-01T14:30")
}
