package control

import (
	"fmt"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// WriteRevocation reports the effect of one revocation. typed is the name or token that the operator has given.
func WriteRevocation(s command.Streams, typed string, done admin.Revoked) error {
	text := tokenOwnerNote(typed, done.Client) + describeRevocation(done) + OtherNamesNote(done.Also)
	if _, err := fmt.Fprintln(s.Out, text); err != nil {
		return err
	}
	err := WriteHosts(s, done.Hosts, DescribeHostEnded)
	fmt.Fprint(s.Out, DescribeEndedSessions(done), describeUID(done))
	fmt.Fprint(s.Err, DescribeUnshared(done), DescribeOutdated(done))
	return err
}

// DescribeRemaining gives the command that lifts each revocation that still applies after a lift.
func DescribeRemaining(l admin.Lifted, flags string) string {
	if len(l.Remaining) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("Other revocations still refuse some or all of its credentials. If one is no longer needed for anybody, lift it:\n")
	for _, name := range l.Remaining {
		fmt.Fprintf(&b, "  kuberelay revoke %s --lift%s\n", message.ShellWord(message.OneLine(name)), flags)
	}
	return b.String()
}

// OtherNamesNote returns a sentence that lists a user's other names, or "" if there are none.
func OtherNamesNote(names string) string {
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
	open := "; " + DescribeEndedRequests(r.Cut)
	where := ""
	if r.Hosts != nil {
		open = ""
		where = " on these hosts"
	}
	text := fmt.Sprintf("%s is refused %s%s.", DisplayName(r.Client), until, open)
	if r.Unseen {
		text += " Nobody of that name has called lately" + where + ": kuberelay status lists those who have."
	}
	return text
}

// DescribeEndedSessions lists the containers in which a revoked client's processes may still run.
// Other hosts report only how many requests they ended.
func DescribeEndedSessions(r admin.Revoked) string {
	var b strings.Builder
	if r.Ended != nil {
		b.WriteString("Exec sessions were disconnected from:\n")
		for _, sh := range r.Ended.Shells {
			fmt.Fprintf(&b, "  %s\n", DescribeContainer(sh.Cluster, sh.Namespace, sh.Pod, sh.Container))
		}
		b.WriteString(LeftoverProcessesNote + "\n")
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

// DescribeNamesakes gives the command that revokes each namesake of a revoked client.
func DescribeNamesakes(r admin.Revoked, flags string) string {
	if len(r.Namesakes) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "The user name %s is still served through other clients. If that is the same user, also run:\n", r.Client)
	for _, name := range r.Namesakes {
		fmt.Fprintf(&b, "  kuberelay revoke %s%s\n", message.ShellWord(message.OneLine(name)), flags)
	}
	return b.String()
}

// describeUID says whom a revoked uid refuses. Hosts may give the same uid to different accounts.
func describeUID(r admin.Revoked) string {
	if revocable.Name(r.Client).Kind() != revocable.UID {
		return ""
	}
	user := message.OneLine(r.UnixUser)
	switch {
	case r.Hosts == nil && user == "":
		return ""
	case r.Hosts == nil:
		return fmt.Sprintf("%s is the Unix user %s.\n", r.Client, user)
	case user == "" || !r.FollowsPeople:
		return "Every host refuses that number, whoever has it there. If your hosts' uids differ, lift this revocation, and revoke the user by name.\n"
	}
	return fmt.Sprintf("%s stands for the Unix user %s, whichever uid that account has on a host. "+
		"On another host, revoke the name, because the number may be somebody else's there.\n", r.Client, user)
}

// OutdatedHosts lists the hosts that have applied a revocation by the rules of v0.15.0 or earlier; "" if none has.
func OutdatedHosts(r admin.Revoked) string {
	var names []string
	if !r.FollowsPeople {
		names = append(names, "this host")
	}
	if r.Hosts != nil {
		for _, h := range r.Hosts.Applied {
			if h.Outdated {
				names = append(names, message.OneLine(h.Host))
			}
		}
	}
	return strings.Join(names, ", ")
}

// DescribeOutdated warns of what a revocation misses on those hosts.
func DescribeOutdated(r admin.Revoked) string {
	var effect string
	switch revocable.Name(r.Client).Kind() {
	case revocable.UID:
		effect = "refuses whoever has that number there"
	case revocable.Client, revocable.Person:
		effect = "does not follow the revocation to another spelling, a changed address or a renamed group"
	}
	hosts := OutdatedHosts(r)
	if hosts == "" || effect == "" {
		return ""
	}
	return fmt.Sprintf("warning: kuberelay on %s is v0.15.0 or earlier, and %s. Upgrade and restart it.\n", hosts, effect)
}

// DescribeUnshared warns of a record that is too long for gossip.
func DescribeUnshared(r admin.Revoked) string {
	if r.Unshared == 0 {
		return ""
	}
	return fmt.Sprintf("Warning: the message to the other hosts had no room for %s. "+
		"If kuberelay status -o wide on another host does not list all that this one does, repeat the command there.\n",
		message.Count(r.Unshared, "recorded credential"))
}

// DescribeHostEnded says how many requests a host has ended.
func DescribeHostEnded(h admin.HostEffect) string { return DescribeEndedRequests(h.Ended) }

// DescribeEndedRequests says what a revocation has ended on one host.
func DescribeEndedRequests(n int) string {
	switch n {
	case 0:
		return "it had nothing open"
	case 1:
		return "1 open request or stream was ended"
	}
	return fmt.Sprintf("%d open requests and streams were ended", n)
}

// DisplayName returns how messages refer to a client, a person or a client credential.
func DisplayName(name string) string {
	if revocable.Name(name).IsCredential() {
		return name
	}
	return "Client " + name
}
