package operatecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// watchInterval is the refresh interval of status --watch.
const watchInterval = 2 * time.Second

// NewStatus returns the command kuberelay status.
func NewStatus(s command.Streams) *cobra.Command {
	var c control.Flags
	var address, output string
	var watch, strict bool
	cmd := &cobra.Command{
		Use:   "status [--config=FILE | --admin=HOST:PORT] [-o wide|json] [--watch]",
		Short: "Show clusters, API servers, listeners and clients",
		Long: `Show the state of a running kuberelay: clusters, API servers, listeners,
clients, exec sessions, credentials, peers, configuration and recent events.

LATENCY is the 90th percentile of an API server's time to first byte, over the
last five-second interval that had requests. A proxy in front of kuberelay hosts
also shows HOST-LATENCY, the round-trip time to the cluster through each host.
With -o wide, the output also includes clients that have made no requests, each
peer's address, key IDs and load, and each peer's view of the API servers.

Problems come first, each as an ERROR, a WARNING or a NOTICE, with its remedy.
The exit code is 4 if kuberelay does not respond, 3 if there is an ERROR, and
otherwise 0. These are errors:

  - Requests are failing.
  - A cluster has no API server or host that can serve requests.
  - A cluster rejects a credential that clients use.
  - The kubeconfig's credential cannot be obtained, and clients use it.
  - Something that users need, such as a certificate, has expired.
  - No undrained host is left.
  - The last reload failed.
  - A file or socket is unusable (for a client's credential, only a warning).
  - A part of the process is stuck.`,
		Example: `# Show the status of the daemon on this machine
COMMAND

# Query a proxy that was started with the same flag
COMMAND --admin-address=127.0.0.1:9801

# Refresh every two seconds, until Ctrl-C
COMMAND --watch`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output != "table" && output != "wide" && output != "json" {
				return command.NewUsageError(cmd, fmt.Errorf("--output %q: want table, wide or json", output))
			}
			client, err := statusClient(cmd, &c, address)
			if err != nil {
				return err
			}
			defer client.Close()
			ask := func(ctx context.Context) (admin.Status, error) {
				status, err := client.Status(ctx)
				return status, control.WithSocketHint(err)
			}
			v := viewer{
				ask: ask, out: s.Out, merged: s.Merged(), wide: output == "wide", json: output == "json", strict: strict, now: time.Now,
			}
			if !watch {
				return v.show(cmd.Context())
			}
			ctx, stop := command.UntilSignal(cmd.Context())
			defer stop()
			tick := time.NewTicker(watchInterval)
			defer tick.Stop()
			if v.screen = command.TerminalScreen(s.Out); v.screen != nil && !v.json {
				v.screen.Open()
				defer v.screen.Close()
			}
			return v.watch(ctx, tick.C)
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "table",
		"Output format. One of (table|wide|json). wide adds details about peers, and json is the same as /api/v1/status.")
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "If true, refresh every two seconds until interrupted.")
	cmd.Flags().BoolVar(&strict, "strict", false,
		"If true, also exit with code 3 on warnings, such as an API server that is not ready, "+
			"differences between hosts, or a host that is drained or has no live peers.")
	cmd.Flags().StringVar(&address, "admin", "", "HOST:PORT of the process's admin server, instead of a control socket.")
	cmd.Flags().StringVar(&address, "admin-address", "", "Same as --admin.")
	command.Complete(cmd, "output", "table", "wide", "json")
	command.Complete(cmd, "admin")
	command.Complete(cmd, "admin-address")
	c.AddFlags(cmd.Flags())
	return cmd
}

// statusClient returns a client for an address, if there is one, or else for the control
// socket. A configuration without a control socket may have an address.
func statusClient(cmd *cobra.Command, c *control.Flags, address string) (*admin.Client, error) {
	if address == "" {
		client, err := c.Client(cmd)
		if missing, ok := errors.AsType[control.NoSocketError](err); ok && missing.Address != "" {
			if strings.HasPrefix(missing.Address, ":") {
				missing.Address = "127.0.0.1" + missing.Address
			}
			return admin.NewAddressClient(missing.Address)
		}
		return client, err
	}
	if c.Config != "" || cmd.Flags().Changed("control-socket") {
		return nil, command.NewUsageError(cmd, errors.New("--admin cannot be combined with --config or --control-socket"))
	}
	client, err := admin.NewAddressClient(address)
	if err != nil {
		return nil, command.NewUsageError(cmd, fmt.Errorf("--admin: %w", err))
	}
	return client, nil
}

// viewer shows a status, once or repeatedly.
type viewer struct {
	ask    func(context.Context) (admin.Status, error)
	out    io.Writer
	merged bool // errors are printed below the status
	wide   bool
	json   bool
	strict bool
	screen *command.Screen // nil: each status is appended to out
	now    func() time.Time
	last   string // the last status shown, without its first line
}

// show shows the status once. It returns an error if something is wrong with the process.
func (v *viewer) show(ctx context.Context) error {
	s, err := v.ask(ctx)
	if err != nil {
		return err
	}
	if err := v.write(s); err != nil {
		return err
	}
	var errs []error
	var shown string
	if v.merged && !v.json {
		shown = statusTable(s, v.now(), v.wide)
	}
	brief := withoutRepeats(s, shown)
	for _, p := range diagnosis.Problems(s, v.now()) {
		strictWarning := v.strict && p.Severity == diagnosis.Warning
		if p.Severity == diagnosis.Error || strictWarning {
			cause, _, _ := strings.Cut(p.Cause, "\n")
			errs = append(errs, &control.DegradedError{Why: errors.New(brief.Replace(cause))})
		}
	}
	return errors.Join(errs...)
}

func (v *viewer) write(s admin.Status) error {
	if v.json {
		return command.WriteJSON(v.out, s)
	}
	return v.text(statusTable(s, v.now(), v.wide))
}

// text writes text to the output. On a screen, it adds a header with the current time.
func (v *viewer) text(text string) error {
	if v.screen == nil {
		_, err := io.WriteString(v.out, text)
		return err
	}
	v.last = text
	return v.screen.Show(fmt.Sprintf("%s, every %v; Ctrl-C ends\n\n%s", v.now().Format(time.TimeOnly), watchInterval, text))
}

// watch shows the status at each tick until ctx ends. It waits for a process that
// restarts, but not for one that has never responded.
func (v *viewer) watch(ctx context.Context, ticks <-chan time.Time) error {
	for first := true; ; first = false {
		s, err := v.ask(ctx)
		if command.Ended(ctx) {
			return nil
		}
		switch {
		case err != nil && first:
			return err
		case err != nil:
			err = v.showError(err)
		default:
			err = v.write(s)
		}
		if err != nil {
			return err // cannot write
		}
		select {
		case <-ticks:
		case <-ctx.Done():
			return nil
		}
	}
}

func (v *viewer) showError(err error) error {
	if v.json {
		return nil // only JSON documents are printed
	}
	text := v.now().Format(time.TimeOnly) + " " + message.OneLine(err.Error()) + "\n"
	if v.screen == nil {
		_, err = io.WriteString(v.out, text)
		return err
	}
	return v.screen.Show(text + "The last known status follows.\n\n" + v.last)
}
