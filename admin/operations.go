package admin

import (
	"context"
	"fmt"
)

// Operations are what operators can do through the control socket. A nil function means that this
// process does not support the operation, which results in 501. The functions may be called
// concurrently.
//
// A [*NotFoundError] results in 404, an [*InvalidError] in 422, and any other error in 500. The
// operator sees the error's text.
type Operations struct {
	// Reload reads the configuration file again, waits until it is in effect,
	// and returns the changes, one line each. Every error results in 422, and
	// the parts of a joined error are listed. The context ends after a minute,
	// or with the operator's connection.
	//
	// With force, a gossip key is used even if a peer does not have it; that
	// peer is cut off until it does.
	Reload func(ctx context.Context, force bool) (changed []string, err error)

	// LastChange returns the latest reload that has changed something, whatever caused it.
	LastChange func() Change

	// Compare returns what a reload would do if a configuration file had this
	// content. Every error results in 422, like those of Reload.
	Compare func(file string) (Preview, error)

	// Drain takes an upstream out of service (on), or puts it back. It is not
	// an error if that was already done.
	Drain func(cluster, upstream string, on bool) (DrainEffect, error)

	// Order revokes a client, and ends what it has in flight, or lifts a revocation. It is not an error if there
	// was none to lift.
	Order func(context.Context, RevokeOrder) (Revoked, error)

	// CheckOrder returns the error with which Order would refuse an order's name. It changes nothing.
	CheckOrder func(context.Context, RevokeOrder) error

	// Approve adds an operator's approval to an access request. Deny refuses a pending request or ends
	// an active grant, and returns its previous state. The reason may be empty, and is shown to the
	// client.
	Approve func(ctx context.Context, request string, by Operator) (GrantStatus, error)
	Deny    func(ctx context.Context, request, reason string) (GrantStatus, error)

	// RemoveHost removes a host from the installation (on), or undoes the removal. The host is given by
	// its name, its gossip address, or the host name in one of its URLs.
	RemoveHost func(ctx context.Context, host string, on bool) (HostRemoval, error)

	// DrainHost asks proxies and load balancers to leave this host (on), or to use it again. The
	// host keeps serving whoever calls it. It is not an error if that was already done.
	DrainHost func(ctx context.Context, on bool) (HostDrain, error)

	// Sessions lists exec sessions, opens or verifies their recordings, or ends one. The request has been
	// checked: its ID has only hexadecimal digits and dashes.
	Sessions func(context.Context, SessionRequest) (SessionAnswer, error)

	// LogLevel sets the lowest level that is logged: debug, info, warn or
	// error.
	LogLevel func(level string) error
}

// DrainEffect is the result of a drain or undrain.
type DrainEffect struct {
	// Unchanged means that the upstream was already in that state.
	Unchanged bool `json:"unchanged,omitempty"`
	// StillUsed means that the upstream is drained, but gets requests all the same
	// because no other one is available.
	StillUsed bool `json:"stillUsed,omitempty"`
	// Hosts is the effect on each host; nil without gossip.
	Hosts *Hosts `json:"hosts,omitempty"`
}

// NotFoundError means that there is nothing with that name.
type NotFoundError struct {
	Kind string // "cluster", "upstream", "client", "request", "host", or a kind of exec session
	Name string
	In   string   // where it should be, such as "cluster prod"; may be empty
	Have []string // the existing names; may be empty, and is shortened when shown
}

// Error names what is missing, and what exists instead.
func (e *NotFoundError) Error() string {
	const shown = 10
	text := fmt.Sprintf("there is no %s %q", e.Kind, e.Name)
	if e.In != "" {
		text += " in " + e.In
	}
	verb := "is"
	if len(e.Have) > 1 {
		verb = "are"
	}
	for i, name := range e.Have {
		switch i {
		case 0:
			text += "; there " + verb + " " + name
		case shown:
			return fmt.Sprintf("%s and %d more", text, len(e.Have)-shown)
		default:
			text += ", " + name
		}
	}
	return text
}

// InvalidError means that an operation cannot be done as requested.
type InvalidError struct{ Err error }

func (e *InvalidError) Error() string { return e.Err.Error() }

// Unwrap returns the reason.
func (e *InvalidError) Unwrap() error { return e.Err }
