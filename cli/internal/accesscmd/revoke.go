package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// NewRevoke returns the command kuberelay revoke.
func NewRevoke(s command.Streams) *cobra.Command {
	var c control.Flags
	var period time.Duration
	var reason string
	var lift bool
	cmd := &cobra.Command{
		Use:   "revoke CLIENT...|- [--for=DURATION] [--reason=TEXT] [--lift]",
		Short: "Revoke access for a client, person, token or certificate",
		Long: `Revoke a client's access, and end its requests, watches, exec sessions and port
forwards within a second. The revocation lasts until it expires or you lift it.
It survives reloads and restarts. If one of several names is invalid, nothing
changes.

CLIENT can be any of these:

  A client      Revokes the client, whichever credential it presents. It may
                have been removed since kuberelay started. If it impersonates
                its own name, that user is also revoked in clients with people.
  A person      The user name in the cluster, or CLIENT/PERSON. Revokes the
                person in every client, even if their groups or address change.
  An auth ID    A token, certificate, uid or OIDC subject, as shown in the audit
                annotation kuberelay/auth-id. For example, uid:1001. For a
                certificate, the serial number is enough: certificate:1f00c3.
                A uid stands for its account on this host, whichever uid that
                account has on the others.
  A token       A leaked token itself, which is never logged. Use - to read it
                from standard input and keep it out of your shell history. An ID
                token revokes its subject, and a token from
                "kuberelay credential" revokes its Unix user.

Letter case does not matter in the address or login name from an ID token. A
Unix user can have any spelling that "getent passwd" accepts. Other names are
case-sensitive. A name that can never match is an error.

If something is left to do, the name is revoked, the output says what is left,
and the exit code is 1:

  - The name is also the user of another client that is still served.
  - Somebody who may be the same person is still served under another name.
  - A Unix user is not found, so that the spelling may be wrong.
  - A removed client's credential now belongs to another client.
  - A host lacks the account of a uid, and so refuses whoever has the number.
  - There is no stateFile, so that a restart would end the revocation.
  - The revocation has no effect on a host, because of its clock.

Revoking and lifting apply to this host and its gossip peers within a second.
The output shows what each host has ended. Hosts that do not respond are listed,
and apply the change when they return. You cannot use --lift while you are
revoked yourself.

Processes that the client started in pods may keep running. The output lists the
containers in which it had an exec session through this host.`,
		Example: `# Revoke the client alice
COMMAND alice --reason='ticket 1234'

# Revoke a person who logs in with OIDC
COMMAND ann@example.org

# Revoke both clients of one person
COMMAND ann ann-laptop

# Revoke one certificate, as listed by kuberelay certificates
COMMAND certificate:1f00c3@9c41d2e0

# Revoke a leaked token
COMMAND - < leaked-token

# Revoke alice for one day
COMMAND alice --for=24h

# Restore her access
COMMAND alice --lift`,
		DisableFlagsInUseLine: true,
		Args: func(cmd *cobra.Command, args []string) error {
			return command.Exactly("CLIENT")(cmd, args[:min(len(args), 1)])
		},
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			return c.Suggest(cmd, func(st admin.Status) []string { return revocableNames(st, args, lift) })
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			switch flags := cmd.Flags(); {
			case lift && (flags.Changed("for") || flags.Changed("reason")):
				return command.NewUsageError(cmd, errors.New("--lift cannot be combined with --for or --reason"))
			case flags.Changed("for") && period <= 0:
				return command.NewUsageError(cmd, fmt.Errorf("--for %v: must be more than zero", period))
			}
			names, err := namesOrToken(args, cmd.InOrStdin())
			if err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, client *admin.Client) error {
				if err := checkNames(ctx, client, names, lift); err != nil {
					return err
				}
				if lift {
					return eachName(names, func(name string) error { return liftRevocation(cmd, &c, s, client, name) })
				}
				return revokeNames(cmd, &c, s, client, names, period, reason)
			})
		},
	}
	cmd.Flags().DurationVar(&period, "for", 0, "Duration of the revocation, such as 24h. 0 means until it is lifted.")
	cmd.Flags().StringVar(&reason, "reason", "", "Reason to record in the log and the state file.")
	cmd.Flags().BoolVar(&lift, "lift", false, "If true, lift the revocation.")
	command.Complete(cmd, "for")
	command.Complete(cmd, "reason")
	c.AddFlags(cmd.Flags())
	return cmd
}

// maxTokenInput bounds the bytes of a token on standard input; no listener accepts a longer one.
const maxTokenInput = 32 << 10

// namesOrToken returns the distinct arguments, with the token on standard input in place of "-".
func namesOrToken(args []string, in io.Reader) (names []string, err error) {
	for i, name := range args {
		if slices.Contains(args[:i], name) {
			continue
		}
		if name == "-" {
			if name, err = tokenOnInput(in); err != nil {
				return nil, err
			}
		}
		names = append(names, name)
	}
	return names, nil
}

// tokenOnInput returns the token on standard input with the prefix "Bearer ".
func tokenOnInput(in io.Reader) (string, error) {
	raw, err := bounded.Token.ReadAll(in, "standard input")
	if err != nil {
		return "", err
	}
	words := strings.Fields(string(textfile.Clean(raw)))
	if len(words) == 2 && strings.EqualFold(words[0], "Bearer") {
		words = words[1:]
	}
	if len(words) != 1 || len(raw) > maxTokenInput {
		return "", fmt.Errorf("standard input: want one token of at most %d KiB, and nothing else", maxTokenInput>>10)
	}
	return "Bearer " + words[0], nil
}

// checkNames returns an error if one of several names is invalid.
func checkNames(ctx context.Context, client *admin.Client, names []string, lift bool) error {
	if len(names) == 1 {
		return nil
	}
	err := client.CheckNames(ctx, names, lift)
	refused, is := errors.AsType[*admin.RefusedError](err)
	if !is {
		return err
	}
	if refused.Code == http.StatusNotFound {
		err = errors.New("the running kuberelay is v0.15.0 or earlier, and cannot check several names: restart it, or give one at a time")
	}
	return errors.Join(control.PlainError(err), errors.New("nothing was changed"))
}

// eachName calls do for each name. It goes on after an error, so that as few callers as possible are still served.
func eachName(names []string, do func(name string) error) error {
	var failures []error
	for _, name := range names {
		failures = append(failures, control.PlainError(do(name)))
	}
	return errors.Join(failures...)
}

// revokeNames revokes the names, and then reports what is left, which later names may have reduced.
func revokeNames(cmd *cobra.Command, c *control.Flags, s command.Streams, client *admin.Client, names []string, period time.Duration, reason string) error {
	var all []admin.Revoked
	failures := []error{eachName(names, func(name string) error {
		done, err := client.Revoke(cmd.Context(), name, period, reason)
		if err != nil {
			return err
		}
		all = append(all, done)
		return control.WriteRevocation(s, name, done)
	})}
	if len(all) > 1 {
		status, _ := client.Status(cmd.Context()) // without it, the output names too much
		for i := range all {
			control.OmitRevoked(&all[i], status.Clients)
		}
	}
	for _, done := range all {
		fmt.Fprint(s.Out, control.DescribeNamesakes(done, c.Args(cmd)))
		failures = append(failures, control.LeftToDo(done, c.Args(cmd)), control.IgnoredCutoffError(done))
	}
	if len(all) > 0 {
		failures = append(failures, control.UnsavedError(all[0]))
	}
	return errors.Join(failures...)
}

func liftRevocation(cmd *cobra.Command, c *control.Flags, s command.Streams, client *admin.Client, name string) error {
	done, err := client.Lift(cmd.Context(), name)
	if err != nil {
		return err
	}
	text := "%s has access again, unless another revocation applies.%s\n"
	if len(done.Remaining) > 0 {
		text = "%s is no longer revoked by that name.%s\n"
	}
	if done.Unchanged {
		text = "%s was not revoked; nothing changed. A token, certificate or uid is lifted by its own name: see kuberelay status.%s\n"
	}
	if _, err := fmt.Fprintf(s.Out, text, control.DisplayName(done.Client), control.OtherNamesNote(done.Also)); err != nil {
		return err
	}
	err = control.WriteHosts(s, done.Hosts, control.DescribeApplied)
	fmt.Fprint(s.Out, control.DescribeRemaining(done, c.Args(cmd)))
	if _, isCutoff := revocable.CutoffOf(revocable.Name(done.Client)); isCutoff && !done.Unchanged {
		fmt.Fprintln(s.Err, "warning: that was a cutoff, so the user's earlier certificates that are not on record work again too. "+
			"If one may be stolen, revoke the cutoff again, and give the user a new kubeconfig instead.")
	}
	if err != nil || done.Unchanged {
		return err
	}
	return writeWorkingAgain(cmd, c, s, done)
}

// revocableNames returns the completions for CLIENT: clients with access or, with lift, revoked ones.
func revocableNames(s admin.Status, args []string, lift bool) []string {
	var names []string
	for _, c := range s.Clients {
		if !slices.Contains(args, c.Name) && c.Revoked == lift {
			names = append(names, c.Name)
		}
	}
	return names
}
