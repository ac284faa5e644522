package accesscmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/access/execsession"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// NewSessions returns the command kuberelay sessions.
func NewSessions(s command.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sessions COMMAND",
		Short: "Manage exec sessions and their recordings",
		Long: `Show who has run exec or attach in which pod, and review the recorded sessions.
Each host keeps its own sessions and recordings.

These commands query the running process, which writes an audit event with your
user ID. With --directory, they read copies of one or more hosts' recordings
instead, and no audit event is written.`,
		Example: `# List the last day's sessions in a namespace, and replay one
COMMAND list --namespace=shop --since=24h
COMMAND play 3fa9c1d2

# Find the sessions that contain some text
COMMAND search 'DROP TABLE'`,
		Args: command.KnownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	command.AddCommands(cmd, "Commands", newSessionsList(s), newSessionsSearch(s),
		newSessionsPlay(s), newSessionsExport(s), newSessionsVerify(s), newSessionsEnd(s))
	return cmd
}

// archive finds exec sessions, either through a running process or in directories of recordings.
type archive struct {
	control.Flags
	directories []string
}

func (a *archive) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&a.directories, "directory", nil,
		"Read this copy of recording.directory instead of querying the running process. Repeat the "+
			"flag for several hosts. This access is not audited.")
	_ = cmd.MarkFlagDirname("directory")
	a.Flags.AddFlags(cmd.Flags())
}

// ask sends a request, and passes the response to read.
func (a *archive) ask(ctx context.Context, cmd *cobra.Command, r admin.SessionRequest, read func(io.Reader) error) error {
	// Lower-case only IDs. Other text may be a secret, which the scrubber recognizes by its letter case.
	if strings.Trim(r.ID, "0123456789abcdefABCDEF-") == "" {
		r.ID = strings.ToLower(r.ID)
	}
	var body io.ReadCloser
	var err error
	a.directories = slices.DeleteFunc(a.directories, func(path string) bool { return path == "" })
	switch {
	case len(a.directories) == 0:
		err = a.Do(cmd, func(_ context.Context, client *admin.Client) (err error) {
			body, err = client.Sessions(ctx, r)
			return err
		})
		if errors.Is(err, admin.ErrNotRunning) && r.Action != "end" {
			err = fmt.Errorf("%w; --directory reads recordings without a process", err)
		}
	case a.Config != "" || cmd.Flags().Changed("control-socket"):
		return command.NewUsageError(cmd, errors.New("--directory cannot be combined with --config or --control-socket"))
	default:
		var answer admin.SessionAnswer
		answer, err = execsession.In(a.directories...).Answer(ctx, r)
		body = answer.Body
	}
	if err == nil {
		defer body.Close()
		err = read(body)
	}
	return asText(err)
}

// fetch sends a request, and decodes the response.
func (a *archive) fetch(ctx context.Context, cmd *cobra.Command, r admin.SessionRequest, into any) error {
	return a.ask(ctx, cmd, r, func(body io.Reader) error { return json.NewDecoder(body).Decode(into) })
}

// textError sanitizes an error for the terminal, because it may quote a recording or its index.
type textError struct{ error }

func (e textError) Error() string { return message.OneLine(e.error.Error()) }

func (e textError) Unwrap() error { return e.error }

func asText(err error) error {
	if err == nil {
		return nil
	}
	return textError{err}
}

// suggestRecordings completes the first argument with the latest IDs, or else with files.
func (a *archive) suggestRecordings(
	cmd *cobra.Command, args []string, typed string,
) (ids []string, _ cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), control.CompletionTimeout)
	defer cancel()
	var list execsession.List
	if !isFile(typed) {
		// After an error, there is nothing to suggest.
		_ = a.fetch(ctx, cmd, admin.SessionRequest{Action: "list", ID: typed, Limit: defaultLimit}, &list)
	}
	for _, s := range list.Sessions {
		if s.Recorded {
			ids = append(ids, suggestion(s.ID, s.Client, s.Person, s.Namespace, s.Pod))
		}
	}
	return ids, cobra.ShellCompDirectiveDefault
}

func suggestion(id, client, person, namespace, pod string) string {
	return message.OneLine(id) + "\t" + message.OneLine(control.CallerName(client, person)+" in "+namespace+"/"+pod)
}

// isFile reports whether an argument is a path rather than a session ID.
func isFile(argument string) bool { return strings.ContainsAny(argument, `./\`) }

func newSessionsEnd(s command.Streams) *cobra.Command {
	var a archive
	var reason string
	cmd := &cobra.Command{
		Use:   "end ID --reason=TEXT",
		Short: "End a running exec session",
		Long: `Disconnect an exec session that runs through this host. ID can be a prefix of
the session's ID.

Kubernetes does not stop a session's processes on disconnect, so they may keep
running, unrecorded. Stop them in the container, or delete the pod.

If the session is recorded, the user sees your reason. The user can start a new
session unless you also run "kuberelay revoke".`,
		Example:               "COMMAND 3fa9c1d2 --reason='not during the freeze'",
		DisableFlagsInUseLine: true,
		Args:                  command.Exactly("ID"),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			return a.Suggest(cmd, func(st admin.Status) (ids []string) {
				for _, sh := range st.Shells {
					if len(args) == 0 {
						ids = append(ids, suggestion(sh.ID, sh.Client, sh.Person, sh.Namespace, sh.Pod))
					}
				}
				return ids
			})
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if strings.TrimSpace(reason) == "" {
				return command.NewUsageError(cmd, errors.New("--reason is missing"))
			}
			var ended recording.Session
			request := admin.SessionRequest{Action: "end", ID: args[0], Reason: reason}
			if err := a.fetch(cmd.Context(), cmd, request, &ended); err != nil {
				return err
			}
			_, err := fmt.Fprintf(s.Out, "Disconnected %s from %s.\n%s\n",
				message.OneLine(control.CallerName(ended.Client, ended.Person)),
				control.DescribeContainer(ended.Cluster, ended.Namespace, ended.Pod, ended.Container), control.LeftoverProcessesNote)
			return err
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "Reason to show to the user and write to the audit log. Required.")
	command.Complete(cmd, "reason")
	a.Flags.AddFlags(cmd.Flags())
	return cmd
}
