package hostupdate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/history"
	"github.com/kuberelay/kuberelay/internal/daemon/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const (
	// agreementTimeout is how long gossip may take to tell that a host has reloaded.
	agreementTimeout = 15 * time.Second
	pollInterval     = 100 * time.Millisecond
)

// NoOtherHost is the result of an update in an installation with one host.
const NoOtherHost = "There is no other host to update."

// Process is the kuberelay that runs on this host. [admin.Client] implements it.
type Process interface {
	Status(context.Context) (admin.Status, error)
	Reload(ctx context.Context, force bool) ([]string, error)
}

// Files are the files that this host sends. The methods that take the process's status fail unless that process has
// accepted the files, and a host could start with them.
type Files interface {
	// State returns the files' digest and history.
	State(context.Context, admin.Status) (_ history.State, warnings []string, _ error)
	// Record adds the update to the history, as [history.State.Merge] does. It fails if the state has changed.
	Record(_ context.Context, _ history.State, receivers []history.History) (warnings []string, _ error)
	// Bundle returns the bundle for a host. peers are the hosts that are not removed, beginning with this one.
	Bundle(_ context.Context, _ admin.Status, host string, peers []config.HostPeer) (_ []byte, warnings []string, _ error)
}

// Update is one run of kuberelay hosts update.
type Update struct {
	// Own is this host's host file.
	Own *config.Host
	// Names are the hosts to update; none: all.
	Names []string
	// NewAuthority also installs this host's CA.
	NewAuthority bool
	// Force also overwrites the updates that this host lacks.
	Force bool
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
	var problems []error
	if len(u.Names) == 0 {
		problems = u.reportUnlisted(status)
	}
	var updated []config.HostPeer
	ready, err := u.prepare(ctx, targets)
	if err == nil {
		updated, err = u.forEach(ctx, ready, u.updateHost)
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

// reportUnlisted names the hosts that get no bundle, and returns an error for each one that is alive.
func (u *Update) reportUnlisted(s admin.Status) (problems []error) {
	for _, p := range unlisted(u.Own, s) {
		name := message.ShellWord(message.OneLine(p.Name))
		fmt.Fprintf(u.Out, "%s: skipped\n", name)
		problem := fmt.Errorf("%s is known from gossip, but is not in %s, so it gets no secrets.\n"+
			"  If it is your host, list it: kuberelay hosts add --replace %[1]s --address=%[3]s%[4]s > /dev/null\n"+
			"  Otherwise remove it, and rotate the gossip key: kuberelay hosts remove %[1]s%[4]s",
			name, u.Own.Path, message.ShellWord(message.OneLine(addressOf(p))), u.ConfigFlag)
		if p.State == admin.PeerAlive {
			problems = append(problems, problem)
		} else {
			fmt.Fprintln(u.Err, "warning:", problem)
		}
	}
	return problems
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

// awaitAgreement waits until the hosts that are in contact have this host's configuration.
func (u *Update) awaitAgreement(ctx context.Context, hosts []config.HostPeer) error {
	deadline := time.Now().Add(agreementTimeout)
	for {
		status, err := u.Process.Status(ctx)
		if err != nil {
			return fmt.Errorf("cannot tell whether the hosts agree: %w", err)
		}
		differences := differencesOf(hosts, status)
		switch {
		case differences == nil:
			u.reportAgreement(hosts, status)
			return nil
		case !time.Now().Before(deadline):
			return fmt.Errorf("%w\nRun kuberelay doctor on each host that differs", differences)
		}
		select {
		case <-ctx.Done():
			return errors.New("interrupted before the hosts agreed: see kuberelay status")
		case <-time.After(pollInterval):
		}
	}
}

func differencesOf(hosts []config.HostPeer, s admin.Status) error {
	var all []error
	for _, p := range hosts {
		peer, _ := livePeer(p, s)
		if text := configdiff.FromPeer(s, peer, time.Now()); text != "" {
			all = append(all, errors.New(message.OneLine(text)))
		}
	}
	return errors.Join(all...)
}

func (u *Update) reportAgreement(hosts []config.HostPeer, s admin.Status) {
	var agreeing []config.HostPeer
	for _, p := range hosts {
		if _, live := livePeer(p, s); live {
			agreeing = append(agreeing, p)
		} else {
			fmt.Fprintf(u.Err, "warning: %s has taken its files, but is not in contact with this host, so the two were not compared: see kuberelay status\n", p.Name)
		}
	}
	if len(agreeing) > 0 {
		fmt.Fprintf(u.Out, "This host agrees with %s.\n", namesOf(agreeing))
	}
}
