package hostupdate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/config"
)

// kuberelay renew begins its result with one of these lines, in all releases.
const (
	RenewedLine  = "Renewed:"
	UpToDateLine = "This host has all of the bundle's files already."
)

// errNotRun is the failure of a login that exits with 0, but runs something else, such as a forced command.
var errNotRun = errors.New("the login has not run kuberelay renew: check the user and any forced command with ssh")

func (u *Update) updateHost(ctx context.Context, p config.HostPeer) error {
	if u.NewAuthority { // renew takes a new CA and a configuration only one after the other
		if err := u.send(ctx, p, "the CA", "--new-authority"); err != nil {
			return err
		}
	}
	if err := u.send(ctx, p, "the configuration", "--with-config"); err != nil {
		return err
	}
	fmt.Fprintf(u.Out, "%s: updated\n", p.Name)
	return nil
}

// send pipes a new bundle to kuberelay renew on a host.
func (u *Update) send(ctx context.Context, p config.HostPeer, what, flag string) error {
	status, err := u.Process.Status(ctx) // the previous host may have taken minutes
	if err != nil {
		return err
	}
	if isRemoved(p, status) {
		return remoteError{errors.New("it has just been removed from the installation")}
	}
	peers := Targets(u.Own, status)
	if own := (config.HostPeer{Name: u.Own.Name, Address: u.Own.Address}); !isRemoved(own, status) {
		peers = slices.Insert(peers, 0, own)
	}
	bundle, warnings, err := u.Files.Bundle(ctx, status, p.Name, peers)
	if err != nil {
		return err
	}
	u.warn(warnings...)
	fmt.Fprintf(u.Err, "Sending %s to %s\n", what, p.Name)
	command := Command{Line: u.renew(flag), Input: bundle, Secret: true}
	output, err := u.Remote(ctx, p.Name, command)
	if err == nil && (output.contains(RenewedLine) || output.contains(UpToDateLine)) {
		return nil
	}
	return u.failure(command, output, err)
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
