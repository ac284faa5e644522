package control

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// This file has the errors of a revocation that is in effect, but has done less than the operator may have meant.

// LeftToDo returns an error if somebody whom a revocation may mean is still served.
func LeftToDo(r admin.Revoked, flags string) error {
	return errors.Join(servedError(r), similarError(r, flags), omittedError(r, flags), hostErrors(r))
}

// OmitRevoked takes the callers that are revoked by now out of what a revocation has left.
func OmitRevoked(r *admin.Revoked, clients []admin.ClientStatus) {
	revoked := func(name string) bool {
		return slices.ContainsFunc(clients, func(c admin.ClientStatus) bool { return c.Revoked && c.Name == name })
	}
	r.Namesakes = slices.DeleteFunc(r.Namesakes, revoked)
	r.Served = slices.DeleteFunc(r.Served, revoked)
	r.Omitted = slices.DeleteFunc(r.Omitted, func(o admin.Omission) bool { return revoked(o.Client) })
	if revoked(r.Similar) {
		r.Similar = ""
	}
}

func servedError(r admin.Revoked) error {
	if len(r.Served) == 0 {
		return nil
	}
	return fmt.Errorf("the client %s is revoked, but the user of that name is still served as %s: revoke that too, unless it is somebody else",
		r.Client, message.OneLine(strings.Join(r.Served, ", ")))
}

func similarError(r admin.Revoked, flags string) error {
	other := message.OneLine(r.Similar)
	if other == "" {
		return nil
	}
	return fmt.Errorf("%s has called with another spelling or address, and is still served. If that is who you mean: kuberelay revoke %s%s",
		other, message.ShellWord(other), flags)
}

// omittedError names the credentials that a removed client has lost to others; nil if there are none. Only the
// operator knows whether they have changed hands.
func omittedError(r admin.Revoked, flags string) error {
	if len(r.Omitted) == 0 {
		return nil
	}
	var b strings.Builder
	fmt.Fprintf(&b, "some former credentials of %s are still served, because other clients match them now. "+
		"If that is not what you want, revoke those clients too:", r.Client)
	for _, o := range r.Omitted {
		fmt.Fprintf(&b, "\n  kuberelay revoke %s%s    # it has %s", message.ShellWord(message.OneLine(o.Client)), flags, message.OneLine(o.Credential))
	}
	return errors.New(b.String())
}

// hostErrors names the hosts at which a revocation refuses nobody, or perhaps the wrong person.
func hostErrors(r admin.Revoked) error {
	if r.Hosts == nil {
		return nil
	}
	var failures []error
	for _, h := range r.Hosts.Applied {
		if h.Mistimed {
			failures = append(failures, fmt.Errorf("%s still serves %s, because by its clock the revocation has ended", message.OneLine(h.Host), r.Client))
		}
		if h.OtherAccount != "" {
			failures = append(failures, fmt.Errorf("on %s, %s is the Unix user %q, who is refused too. Unless that is %s under another name, "+
				"revoke the user by name, and lift %[2]s", message.OneLine(h.Host), r.Client, h.OtherAccount, message.OneLine(r.UnixUser)))
		}
	}
	return errors.Join(failures...)
}

// UnsavedError returns an error if a revocation was not saved, and otherwise nil.
func UnsavedError(r admin.Revoked) error {
	if !r.Unsaved {
		return nil
	}
	return errors.New("revoked, but not saved: kuberelay runs without a stateFile, so this host loses its revocations at a restart. " +
		"Restart it with one, and then pass kuberelay revoke each name that is listed above")
}

// IgnoredCutoffError returns an error if a host has ignored the cutoff of a revocation, and otherwise nil.
func IgnoredCutoffError(r admin.Revoked) error {
	hosts := OutdatedHosts(r)
	if _, isCutoff := revocable.CutoffOf(revocable.Name(r.Client)); !isCutoff || hosts == "" {
		return nil
	}
	return fmt.Errorf("%s has no effect on %s until kuberelay there is upgraded and restarted", r.Client, hosts)
}
