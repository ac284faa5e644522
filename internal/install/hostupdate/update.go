package hostupdate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// NoOtherHost is the result of an update in an installation with one host.
const NoOtherHost = "There is no other host to update."

// Process is the kuberelay that runs on this host. [admin.Client] implements it.
type Process interface {
	Status(context.Context) (admin.Status, error)
	Reload(ctx context.Context, force bool) (admin.Reloaded, error)
}

// Files are the files that this host sends. The methods that take the process's status fail unless that process has
// accepted the files.
type Files interface {
	// State returns the files' digest and history.
	State(context.Context, admin.Status) (_ history.State, warnings []string, _ error)
	// Record adds the update to the history, as [history.State.Merge] does. It fails if the state has changed.
	Record(_ context.Context, _ history.State, receivers []history.State) (warnings []string, _ error)
	// Bundle returns a new bundle.
	Bundle(context.Context, admin.Status, Receiver) (Bundle, error)
	// Unlist takes a host off the peers in a host file.
	Unlist(_ context.Context, _ *config.Host, name string) error
}

// Receiver is the host for which a bundle is.
type Receiver struct {
	Name string
	// Peers are the hosts that are not removed, beginning with the sender.
	Peers []config.HostPeer
	// Force makes the receiver take all of the bundle, whatever it has.
	Force bool
	// Keeps is as in [history.Reply].
	Keeps bool
}

// Bundle is the input of kuberelay renew on another host.
type Bundle struct {
	Text     []byte
	Warnings []string
	// LeftOut describes the damaged files that the bundle lacks.
	LeftOut []string
}

// Update is one run of kuberelay hosts update.
type Update struct {
	// Own is this host's host file.
	Own *config.Host
	// Names are the hosts to update; none: all.
	Names []string
	// NewAuthority also installs this host's CA.
	NewAuthority bool
	// Force also overwrites what this host has never had.
	Force bool
	// Restored are the gossip names of the hosts whose removal this host knows to be undone.
	Restored []string
	// SSHFlags are the flags that say how to log in, in a shell, each after a space.
	SSHFlags string
	// ConfigFlag is the flag that names the configuration file in a shell, after a space; "" for the default file.
	ConfigFlag string

	Process Process
	Files   Files
	// Remote is like [SSH.Run].
	Remote func(ctx context.Context, host string, _ Command) (Output, error)
	// Out gets a line for each host, and Err the progress and warnings.
	Out, Err io.Writer

	warned []string
	failed []string // the names of the hosts that could not be asked or updated
	// problems say what else is left to do, each once.
	problems []string
	replies  map[string]history.Reply // by the host's name
	// removed are the hosts that only other hosts know to be removed.
	removed []config.HostPeer
}

// Run reloads this host, asks all hosts for their updates, updates one after the other, and waits until they agree.
// It goes on after a host's failure. The error names each host that is not up to date.
func (u *Update) Run(ctx context.Context) error {
	status, err := u.Process.Status(ctx)
	if err != nil {
		return fmt.Errorf("no host was updated, because only a running kuberelay can check the configuration, and tell which hosts are removed: %w\nStart it, and try again", err)
	}
	targets, err := choose(u.Own, status, u.Names)
	if err != nil {
		return err
	}
	if _, err := u.Process.Reload(ctx, false); err != nil {
		return fmt.Errorf("no host was updated, because this host cannot reload its configuration: %w", err)
	}
	u.unlistRemoved(ctx, status)
	if len(u.Names) == 0 {
		u.reportUnlisted(status)
	}
	var updated []config.HostPeer
	ready, err := u.prepare(ctx, targets)
	if err == nil {
		updated, err = u.forEach(ctx, ready, u.updateHost)
	}
	var problems []error
	for _, text := range u.problems {
		problems = append(problems, errors.New(text))
	}
	if len(u.failed) > 0 {
		problems = append(problems, fmt.Errorf("the update of %s has failed: correct the cause above, and run this command again",
			message.List(u.failed)))
	}
	if err == nil {
		err = u.awaitAgreement(ctx, updated)
	}
	if err = errors.Join(append(problems, err)...); err != nil {
		return err
	}
	if len(targets) == 0 {
		fmt.Fprintln(u.Out, NoOtherHost)
	}
	return nil
}

// unlistRemoved takes the hosts that were removed elsewhere off this host's list. A removed host can undo what gossip
// says of it, and would then get secrets again.
func (u *Update) unlistRemoved(ctx context.Context, s admin.Status) {
	for _, p := range u.Own.Peers {
		if !isRemoved(p, s) {
			continue
		}
		if err := u.Files.Unlist(ctx, u.Own, p.Name); err != nil {
			u.warn(fmt.Sprintf("%s is removed, but gets secrets again if it undoes that: take it off the peers in %s: %v", p.Name, u.Own.Path, err))
		} else {
			fmt.Fprintf(u.Err, "%s (%s) was removed from the installation, so %s no longer lists it\n", p.Name, p.Address, u.Own.Path)
		}
	}
}

// reportUnlisted names the hosts that get no bundle. Each one that is alive is a problem.
func (u *Update) reportUnlisted(s admin.Status) {
	for _, p := range unlisted(u.Own, s) {
		name := message.ShellWord(message.OneLine(p.Name))
		fmt.Fprintf(u.Out, "%s: skipped\n", name)
		problem := fmt.Sprintf("%s is known from gossip, but is not in %s, so it gets no secrets.\n"+
			"  If it is your host, list it: kuberelay hosts add --replace %[1]s --address=%[3]s%[4]s > /dev/null\n"+
			"  Otherwise remove it, and rotate the gossip key: kuberelay hosts remove %[1]s%[4]s",
			name, u.Own.Path, message.ShellWord(message.OneLine(addressOf(p))), u.ConfigFlag)
		if p.State == admin.PeerAlive {
			u.report(problem)
		} else {
			u.warn(problem)
		}
	}
}

// remoteError is the failure of one host. Any other error is this host's, and would recur for the next one.
type remoteError struct{ error }

// forEach calls do for one host after the other, and returns those for which it has succeeded. After an error other
// than a [remoteError], it leaves the remaining hosts out.
func (u *Update) forEach(
	ctx context.Context, hosts []config.HostPeer, do func(context.Context, config.HostPeer) error,
) (succeeded []config.HostPeer, _ error) {
	for i, p := range hosts {
		switch err := do(ctx, p); {
		case err == nil:
			succeeded = append(succeeded, p)
		case errors.Is(err, errKept):
			// The host has its line and its problem already.
		case ctx.Err() != nil:
			return succeeded, fmt.Errorf("interrupted, so %s may be out of date: run this command again", namesOf(hosts[i:]))
		case errors.As(err, new(remoteError)):
			fmt.Fprintf(u.Out, "%s: failed: %v\n", p.Name, err)
			u.failed = append(u.failed, p.Name)
		default:
			return succeeded, fmt.Errorf("cannot update %s: %w", namesOf(hosts[i:]), err)
		}
	}
	return succeeded, nil
}

// report notes problems, with which the command exits at its end.
func (u *Update) report(problems ...string) {
	for _, problem := range problems {
		if !slices.Contains(u.problems, problem) {
			u.problems = append(u.problems, problem)
		}
	}
}

// warn prints each warning once.
func (u *Update) warn(warnings ...string) {
	for _, warning := range warnings {
		if !slices.Contains(u.warned, warning) {
			u.warned = append(u.warned, warning)
			fmt.Fprintln(u.Err, "warning: "+warning)
		}
	}
}

func namesOf(hosts []config.HostPeer) string {
	var names []string
	for _, p := range hosts {
		names = append(names, p.Name)
	}
	return message.List(names)
}
