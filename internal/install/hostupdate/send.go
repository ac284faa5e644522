package hostupdate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// kuberelay renew begins its result with one of these lines. They are part of the protocol between hosts.
const (
	RenewedLine  = "Renewed:"
	UpToDateLine = "This host has all of the bundle's files already."
)

// errNotRun is the failure of a login that exits with 0, but runs something else, such as a forced command.
var errNotRun = errors.New("the login has not run kuberelay renew: check the user and any forced command with ssh")

// errKept is the result of a host that has taken the bundle, except for what the sender has never had.
var errKept = errors.New("the host has kept its own changes")

func (u *Update) updateHost(ctx context.Context, p config.HostPeer) error {
	if u.NewAuthority { // renew takes a new CA and a configuration only one after the other
		if _, err := u.send(ctx, p, "the CA", "--new-authority"); err != nil { // the next bundle shows what is kept
			return err
		}
	}
	kept, err := u.send(ctx, p, "the configuration", "--with-config")
	if err != nil {
		return err
	}
	if kept.IsEmpty() {
		fmt.Fprintf(u.Out, "%s: updated\n", p.Name)
		return nil
	}
	fmt.Fprintf(u.Out, "%s: partly updated\n", p.Name)
	u.report(u.explainKept(p.Name, kept))
	return errKept
}

// explainKept says what a host has kept, and how to make the hosts agree.
func (u *Update) explainKept(host string, kept history.Kept) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s has taken the update, but keeps what this host has never had:\n%s", host, kept.Describe("that host"))
	for _, p := range kept.Peers {
		fmt.Fprintf(&b, "If that is your host, list it here, and update again: kuberelay hosts add --replace %s --address=%s%s > /dev/null\n",
			message.ShellWord(message.OneLine(p.Name)), message.ShellWord(message.OneLine(p.Address)), u.ConfigFlag)
	}
	fmt.Fprintf(&b, "Repeat here what you want to keep, and then overwrite that host: %s\n", u.forceCommand(host))
	b.WriteString("See docs/recovery.md#if-a-host-keeps-something")
	return b.String()
}

// forceCommand returns the command that overwrites the named hosts.
func (u *Update) forceCommand(hosts ...string) string {
	words := []string{"kuberelay hosts update --force"}
	for _, host := range hosts {
		words = append(words, message.ShellWord(host))
	}
	return strings.Join(words, " ") + u.SSHFlags + u.ConfigFlag
}

// send pipes a new bundle to kuberelay renew on a host, and returns what the host has kept.
func (u *Update) send(ctx context.Context, p config.HostPeer, what, flag string) (history.Kept, error) {
	bundle, err := u.bundleFor(ctx, p)
	if err != nil {
		return history.Kept{}, err
	}
	u.warn(bundle.Warnings...)
	u.report(bundle.LeftOut...)
	fmt.Fprintf(u.Err, "Sending %s to %s\n", what, p.Name)
	command := Command{Line: u.renew(flag), Input: bundle.Text, Secret: true}
	output, err := u.Remote(ctx, p.Name, command)
	kept, hasKept := history.FindKept(output.Stdout)
	if hasKept || err == nil && (output.contains(RenewedLine) || output.contains(UpToDateLine)) {
		return kept, nil
	}
	return kept, u.failure(command, output, err)
}

func (u *Update) bundleFor(ctx context.Context, p config.HostPeer) (Bundle, error) {
	status, err := u.Process.Status(ctx) // the previous host may have taken minutes
	if err != nil {
		return Bundle{}, err
	}
	if isRemoved(p, status) {
		return Bundle{}, remoteError{errors.New("it has just been removed from the installation")}
	}
	peers := slices.DeleteFunc(Targets(u.Own, status), func(p config.HostPeer) bool { return slices.Contains(u.removed, p) })
	if own := (config.HostPeer{Name: u.Own.Name, Address: u.Own.Address}); !isRemoved(own, status) {
		peers = slices.Insert(peers, 0, own)
	}
	return u.Files.Bundle(ctx, status, Receiver{Name: p.Name, Peers: peers, Force: u.Force, Keeps: u.replies[p.Name].Keeps})
}

// renew returns the remote command line.
func (u *Update) renew(flag string) string { return "kuberelay renew " + flag + u.ConfigFlag + " -" }

// failure returns the error of a remote command that has not printed its result; err may be nil. It shows the end of
// standard output, where a login may have given the reason.
func (u *Update) failure(c Command, output Output, err error) error {
	if !errors.Is(err, errTerminal) {
		fmt.Fprint(u.Err, lastLines(output.Stdout, c.secret()))
	}
	if err == nil {
		err = errNotRun
	}
	return remoteError{err}
}
