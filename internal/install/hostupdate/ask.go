package hostupdate

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// prepare asks the targets for their updates, and returns those that have responded. It fails if this host would undo
// an update at any of them.
//
// It records the update after it has asked, or a refused host would refuse the update that repairs it. It does so
// before any host gets a bundle, or a killed command would be refused when it is repeated.
func (u *Update) prepare(ctx context.Context, targets []config.HostPeer) (ready []config.HostPeer, _ error) {
	if len(targets) == 0 {
		return nil, nil
	}
	own, err := u.ownState(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot update %s: %w", namesOf(targets), err)
	}
	u.replies = make(map[string]history.Reply)
	var ahead []history.Reply
	ready, err = u.forEach(ctx, targets, func(ctx context.Context, p config.HostPeer) error {
		reply, err := u.ask(ctx, p)
		u.replies[p.Name] = reply
		if own.WouldUndo(reply.State) {
			ahead = append(ahead, reply)
		}
		return err
	})
	switch {
	case err != nil:
		return nil, errors.New("interrupted, so no host was updated: run this command again")
	case len(ahead) > 0 && !u.Force:
		return nil, u.refusal(own, ahead)
	}
	if ready = u.withoutRemoved(ready); len(ready) == 0 {
		return nil, nil
	}
	var receivers []history.State
	for _, p := range ready {
		r := u.replies[p.Name]
		receivers = append(receivers, r.State)
		if own.WouldUndo(r.State) {
			u.warn(fmt.Sprintf("--force undoes the updates that %s has taken and this host lacks; the last is of %s", r.Host, r.LastUpdate()))
		}
	}
	warnings, err := u.Files.Record(ctx, own, receivers)
	if err != nil {
		return nil, fmt.Errorf("no host was updated: %w", err)
	}
	u.warn(warnings...)
	return ready, nil
}

// withoutRemoved returns the hosts of which no reply says that they are removed. This host may have missed that, as
// after a restore. The reply may be out of date or false, so a forced update of a named host goes on.
func (u *Update) withoutRemoved(hosts []config.HostPeer) (rest []config.HostPeer) {
	for _, p := range hosts {
		i := slices.IndexFunc(hosts, func(witness config.HostPeer) bool {
			return slices.ContainsFunc(u.replies[witness.Name].Removed, func(r admin.RemovedHost) bool {
				return removes(r, p) && !slices.Contains(u.Restored, r.Name)
			})
		})
		if i < 0 || u.Force && len(u.Names) > 0 {
			rest = append(rest, p)
			continue
		}
		u.removed = append(u.removed, p)
		fmt.Fprintf(u.Out, "%s: skipped\n", p.Name)
		u.report(fmt.Sprintf("%s gets no secrets, because %s says that it was removed, which this host has missed.\n"+
			"  If it was: kuberelay hosts remove %s%s\n  Otherwise: %s",
			p.Name, hosts[i].Name, message.ShellWord(p.Name), u.ConfigFlag, u.forceCommand(p.Name)))
	}
	return rest
}

func (u *Update) ownState(ctx context.Context) (history.State, error) {
	status, err := u.Process.Status(ctx) // after the reload
	if err != nil {
		return history.State{}, err
	}
	own, warnings, err := u.Files.State(ctx, status)
	u.warn(warnings...)
	return own, err
}

// ask returns a host's state. That is empty with an error.
func (u *Update) ask(ctx context.Context, p config.HostPeer) (history.Reply, error) {
	fmt.Fprintf(u.Err, "Asking %s which updates it has\n", p.Name)
	command := Command{Line: u.renew("--with-config"), Input: []byte(history.Question)}
	output, err := u.Remote(ctx, p.Name, command)
	reply, found := history.FindReply(output.Stdout)
	if !found {
		return history.Reply{}, u.failure(command, output, err)
	}
	if reply.Host != p.Name {
		return history.Reply{}, remoteError{fmt.Errorf("ssh leads to the host %q: check --ssh, DNS, and the name in that machine's host.yaml", reply.Host)}
	}
	if reply.HasKey {
		u.warn(fmt.Sprintf("%s also has %s: keep it on one host, because changes on both cannot be merged",
			p.Name, authority.KeyFile))
	}
	return reply, nil
}

// refusal returns the error that lists the hosts with updates that this one lacks. It leaves the choice among them to
// the operator: this host may have missed a removal too, and a stolen host can claim any history to get the CA key.
func (u *Update) refusal(own history.State, ahead []history.Reply) error {
	var b strings.Builder
	b.WriteString("no host was updated, because this host lacks updates that others have, as after a restore from a backup:\n")
	for _, r := range ahead {
		fmt.Fprintf(&b, "  %s: last update %s", r.Host, r.LastUpdate())
		if own.DivergesFrom(r.Position) {
			b.WriteString("; it also lacks an update of this host")
		}
		b.WriteString("\n")
	}
	fmt.Fprintf(&b, "First run kuberelay hosts list%s on a host that is in use, because this one may have missed a removal.\n"+
		"If a host above was removed or stolen, it must not get the CA key: run kuberelay hosts remove HOST%[1]s here, and try again.\n",
		u.ConfigFlag)
	key := message.ShellWord(filepath.Join(filepath.Dir(u.Own.Path), authority.KeyFile))
	getKey, flags := "Move "+key+" there, so that only that host has it.", u.ConfigFlag
	if u.NewAuthority { // this host's key does not belong to the other host's CA
		getKey = "Unless that is this host, delete " + key + " here, and run there: kuberelay renew --new-authority" + u.ConfigFlag
		flags = " --new-authority" + flags
	}
	if slices.ContainsFunc(ahead, func(r history.Reply) bool { return own.DivergesFrom(r.Position) }) {
		fmt.Fprintf(&b, "Otherwise, the histories have diverged. Choose this host, or one above that you trust. %s\n"+
			"Repeat the other side's changes on it, and run there: kuberelay hosts update --force%s\n", getKey, flags)
	} else {
		fmt.Fprintf(&b, "Otherwise, take over on one of them that you trust. %s\n"+
			"Repeat there what you have changed here, and run there: kuberelay hosts update%s\n"+
			"If this host then keeps its own changes, overwrite it from there: kuberelay hosts update --force %s%s\n",
			getKey, flags, message.ShellWord(u.Own.Name), u.ConfigFlag)
	}
	var names []string
	for _, r := range ahead {
		names = append(names, r.Host)
	}
	force := u.forceCommand(names...)
	if u.NewAuthority {
		force += " --new-authority"
	}
	fmt.Fprintf(&b, "To undo their updates on purpose, as when they have missed a rollback, run here: %s\n", force)
	b.WriteString("See docs/recovery.md#if-an-update-is-refused")
	return errors.New(b.String())
}
