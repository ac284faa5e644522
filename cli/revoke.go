package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

func newRevoke(s streams) *cobra.Command {
	var c control
	var period time.Duration
	var reason string
	var lift bool
	cmd := &cobra.Command{
		Use:   "revoke CLIENT|- [--for=DURATION] [--reason=TEXT] [--lift]",
		Short: "Revoke access for a client, person, token or certificate",
		Long: `Revoke a client's access, and end its requests, watches, exec sessions and port
forwards within a second. The revocation lasts until it expires or you lift it.
It survives reloads, and survives restarts if a stateFile is configured.

CLIENT can be any of these:

  A client      Revokes the client, whichever credential it presents. It may
                have been removed since kuberelay started. If it impersonates
                its own name, that user is also revoked in clients with people.
  A person      The user name in the cluster, or CLIENT/PERSON. Revokes the
                person in every client, even if their groups change.
  An auth ID    A token, certificate, uid or OIDC subject, as shown in the audit
                annotation kuberelay/auth-id. For example, uid:1001. For a
                certificate, the serial number is enough: certificate:1f00c3.
  A token       A leaked token itself, which is never logged. Use - to read it
                from standard input and keep it out of your shell history. An ID
                token revokes its subject, and a token from
                "kuberelay credential" revokes its uid.

Names are case-sensitive, except that a Unix user can have any spelling that
"getent passwd" accepts. If someone has connected under a different spelling, or
a Unix user is not found, the name is revoked as given and the exit code is 1. A
name that can never match is an error. The exit code is also 1 if a removed
client's credential is still served, because another client matches it now.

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

# Revoke one certificate, as listed by kuberelay certificates
COMMAND certificate:1f00c3@9c41d2e0

# Revoke a leaked token
COMMAND - < leaked-token

# Revoke alice for one day
COMMAND alice --for=24h

# Restore her access
COMMAND alice --lift`,
		DisableFlagsInUseLine: true,
		Args:                  exactly("CLIENT"),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			return c.suggest(cmd, func(st admin.Status) []string { return revocableNames(st, args, lift) })
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			switch flags := cmd.Flags(); {
			case lift && (flags.Changed("for") || flags.Changed("reason")):
				return &usageError{cmd, errors.New("--lift cannot be combined with --for or --reason")}
			case flags.Changed("for") && period <= 0:
				return &usageError{cmd, fmt.Errorf("--for %v: must be more than zero", period)}
			}
			name, err := nameOrToken(args[0], cmd.InOrStdin())
			if err != nil {
				return err
			}
			return c.do(cmd, func(ctx context.Context, client *admin.Client) error {
				if lift {
					return c.liftRevocation(cmd, s, client, name)
				}
				done, err := client.Revoke(ctx, name, period, reason)
				if err != nil {
					return err
				}
				text := tokenOwnerNote(name, done.Client) + describeRevocation(done) + otherNamesNote(done.Also)
				if _, err := fmt.Fprintln(s.out, text); err != nil {
					return err
				}
				err = writeHosts(s, done.Hosts, describeHostEnded)
				fmt.Fprint(s.out, describeEndedSessions(done))
				fmt.Fprint(s.out, describeNamesakes(done, c.flags(cmd)))
				fmt.Fprint(s.out, describeUID(done, c.flags(cmd)))
				fmt.Fprint(s.err, describeUnshared(done))
				if other := message.OneLine(done.Similar); other != "" {
					err = errors.Join(err,
						fmt.Errorf("%s has called with another spelling, and is still served. If that is who you mean: kuberelay revoke %s%s",
							other, message.ShellWord(other), c.flags(cmd)))
				}
				return errors.Join(err, omittedError(done, c.flags(cmd)))
			})
		},
	}
	cmd.Flags().DurationVar(&period, "for", 0, "Duration of the revocation, such as 24h. 0 means until it is lifted.")
	cmd.Flags().StringVar(&reason, "reason", "", "Reason to record in the log and the state file.")
	cmd.Flags().BoolVar(&lift, "lift", false, "If true, lift the revocation.")
	complete(cmd, "for")
	complete(cmd, "reason")
	c.addFlags(cmd.Flags())
	return cmd
}

// maxTokenInput bounds the bytes of a token on standard input; no listener accepts a longer one.
const maxTokenInput = 32 << 10

// nameOrToken returns arg or, if arg is "-", the token on standard input with the prefix "Bearer ".
func nameOrToken(arg string, in io.Reader) (string, error) {
	if arg != "-" {
		return arg, nil
	}
	raw, err := io.ReadAll(io.LimitReader(in, maxTokenInput+1))
	if err != nil {
		return "", fmt.Errorf("standard input: %w", err)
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

func (c *control) liftRevocation(cmd *cobra.Command, s streams, client *admin.Client, name string) error {
	done, err := client.Lift(cmd.Context(), name)
	if err != nil {
		return err
	}
	text := "%s has access again, unless another revocation applies.%s\n"
	if done.Remaining != "" {
		text = "%s is no longer revoked by that name.%s\n"
	}
	if done.Unchanged {
		text = "%s was not revoked; nothing changed. A token, certificate or uid is lifted by its own name: see kuberelay status.%s\n"
	}
	if _, err := fmt.Fprintf(s.out, text, displayName(done.Client), otherNamesNote(done.Also)); err != nil {
		return err
	}
	err = writeHosts(s, done.Hosts, describeApplied)
	fmt.Fprint(s.out, describeRemaining(done, c.flags(cmd)))
	if err != nil || done.Unchanged {
		return err
	}
	return c.writeWorkingAgain(cmd, s, done)
}

// describeRemaining gives the command that lifts each revocation that still applies after a lift.
func describeRemaining(l admin.Lifted, flags string) string {
	if l.Remaining == "" {
		return ""
	}
	var b strings.Builder
	b.WriteString("Other revocations still refuse some or all of its credentials. If one is no longer needed for anybody, lift it:\n")
	for name := range strings.SplitSeq(l.Remaining, "\n") {
		fmt.Fprintf(&b, "  kuberelay revoke %s --lift%s\n", message.ShellWord(message.OneLine(name)), flags)
	}
	return b.String()
}

// otherNamesNote returns a sentence that lists a user's other names, or "" if there are none.
func otherNamesNote(names string) string {
	if names == "" {
		return ""
	}
	return " The same holds for " + names + "."
}

// tokenOwnerNote explains that a token's owner was revoked instead of only the token. It returns "" in
// other cases.
func tokenOwnerNote(typed, revoked string) string {
	switch kind := revocable.Name(revoked).Kind(); {
	case identify.CleanName(typed) == revoked:
		return ""
	case kind == revocable.OIDC:
		return "That is an ID token, so its subject is revoked, with every token.\n"
	case kind == revocable.UID:
		return "That token is of kuberelay credential, so its user is revoked.\n"
	}
	return ""
}

// describeRevocation describes the effect of a revocation. With gossip, it omits the number of ended
// requests, which the caller prints for each host.
func describeRevocation(r admin.Revoked) string {
	until := "until the revocation is lifted"
	if !r.Until.IsZero() {
		until = "until " + r.Until.Local().Format(time.RFC3339)
	}
	open := "; " + describeEndedRequests(r.Cut)
	where := ""
	if r.Hosts != nil {
		open = ""
		where = " on these hosts"
	}
	text := fmt.Sprintf("%s is refused %s%s.", displayName(r.Client), until, open)
	if r.Unseen {
		text += " Nobody of that name has called lately" + where + ": kuberelay status lists those who have."
	}
	return text
}

// describeEndedSessions lists the containers in which a revoked client's processes may still run.
// Other hosts report only how many requests they ended.
func describeEndedSessions(r admin.Revoked) string {
	var b strings.Builder
	if r.Ended != nil {
		b.WriteString("Exec sessions were disconnected from:\n")
		for _, sh := range r.Ended.Shells {
			fmt.Fprintf(&b, "  %s\n", describeContainer(sh.Cluster, sh.Namespace, sh.Pod, sh.Container))
		}
		b.WriteString(leftoverProcessesNote + "\n")
	}
	elsewhere := -r.Cut
	if r.Hosts != nil {
		for _, h := range r.Hosts.Applied { // including this host
			elsewhere += h.Ended
		}
	}
	if elsewhere > 0 {
		b.WriteString("If exec sessions were ended on other hosts, their processes may go on: kuberelay sessions list there names the pods of recorded ones.\n")
	}
	return b.String()
}

// describeNamesakes gives the command that revokes each namesake of a revoked client.
func describeNamesakes(r admin.Revoked, flags string) string {
	if r.Namesakes == "" {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "The user name %s is still served through other clients. If that is the same user, also run:\n", r.Client)
	for name := range strings.SplitSeq(r.Namesakes, "\n") {
		fmt.Fprintf(&b, "  kuberelay revoke %s%s\n", message.ShellWord(message.OneLine(name)), flags)
	}
	return b.String()
}

// omittedError names the credentials that a removed client has lost to others; nil if there are none. Only the
// operator knows whether they have changed hands.
func omittedError(r admin.Revoked, flags string) error {
	if r.Omitted == "" {
		return nil
	}
	var b strings.Builder
	fmt.Fprintf(&b, "some former credentials of %s are still served, because other clients match them now. "+
		"If that is not what you want, revoke those clients too:", r.Client)
	for line := range strings.SplitSeq(r.Omitted, "\n") {
		credential, client, _ := strings.Cut(message.OneLine(line), " ")
		fmt.Fprintf(&b, "\n  kuberelay revoke %s%s    # it has %s", message.ShellWord(client), flags, credential)
	}
	return errors.New(b.String())
}

// describeUID says whom a revoked uid refuses. Hosts may give the same uid to different accounts.
func describeUID(r admin.Revoked, flags string) string {
	if revocable.Name(r.Client).Kind() != revocable.UID {
		return ""
	}
	text := ""
	name := "NAME"
	if r.UnixUser != "" {
		name = message.ShellWord(message.OneLine(r.UnixUser))
		text = fmt.Sprintf("On this host, %s is the user %s.\n", r.Client, name)
	}
	if r.Hosts != nil {
		text += "Every host refuses that number, whoever has it there. If your hosts' uids differ, revoke the user by name instead, " +
			"as in kuberelay revoke " + name + flags + ", and lift this revocation.\n"
	}
	return text
}

// describeUnshared warns of a record that is too long for gossip.
func describeUnshared(r admin.Revoked) string {
	if r.Unshared == 0 {
		return ""
	}
	return fmt.Sprintf("Warning: the message to the other hosts had no room for %s. "+
		"If kuberelay status -o wide on another host does not list all that this one does, repeat the command there.\n",
		message.Count(r.Unshared, "recorded credential"))
}

func describeHostEnded(h admin.HostEffect) string { return describeEndedRequests(h.Ended) }

// describeEndedRequests says what a revocation has ended on one host.
func describeEndedRequests(n int) string {
	switch n {
	case 0:
		return "it had nothing open"
	case 1:
		return "1 open request or stream was ended"
	}
	return fmt.Sprintf("%d open requests and streams were ended", n)
}

// displayName returns how messages refer to a client, a person or a client credential.
func displayName(name string) string {
	if revocable.Name(name).IsCredential() {
		return name
	}
	return "Client " + name
}

// revocableNames returns the completions for CLIENT: clients with access or, with lift, revoked ones.
func revocableNames(s admin.Status, args []string, lift bool) []string {
	var names []string
	for _, c := range s.Clients {
		if len(args) == 0 && c.Revoked == lift {
			names = append(names, c.Name)
		}
	}
	return names
}
