package admin

import (
	"context"
	"fmt"
	"time"
)

// Operations are what operators can do through the control socket. A nil one is
// not supported by this process and answered 501. They may be called from
// several goroutines at once.
//
// An error that is a [*NotFoundError] is answered 404, one that is an
// [*InvalidError] 422, any other 500; its text reaches the operator.
type Operations struct {
	// Reload reads the configuration file again, waits until it is in effect,
	// and returns the changes, one line each. Every error is answered 422, and
	// the parts of a joined error are listed. The context ends after a minute,
	// or with the operator's connection.
	//
	// With force, a gossip key is used even if a peer does not have it; that
	// peer is cut off until it does.
	Reload func(ctx context.Context, force bool) (changed []string, err error)

	// LastChange returns the latest reload that has changed something, whatever caused it.
	LastChange func() Change

	// Compare returns whose rights would change, one line each, if a configuration
	// file had this content. Every error is answered 422, like those of Reload.
	Compare func(file string) (changes []string, err error)

	// Drain takes an upstream out of service (on), or puts it back. It is not
	// an error if that was already done.
	Drain func(cluster, upstream string, on bool) (DrainEffect, error)

	// Revoke refuses a client from now on and ends what it has in flight. The
	// revocation lasts until the given time or, if that is zero, until it is
	// lifted. The operator's reason, for logs and audit events, may be empty.
	// The result is the number of requests and streams that were ended.
	Revoke func(client string, until time.Time, reason string) (cut int, err error)

	// Unrevoke lifts a revocation. It is not an error if there was none.
	Unrevoke func(client string) (lifted bool, err error)

	// Order takes the place of Revoke and Unrevoke if it is not nil. Unlike them, it
	// learns who asks, and can say what other hosts have done.
	Order func(context.Context, RevokeOrder) (Revoked, error)

	// Approve adds an operator's approval to a request for a grant, and Deny
	// refuses one or ends what was granted. Deny returns what there was; the client
	// can read its reason, which may be empty.
	Approve func(ctx context.Context, request string, by Operator) (GrantStatus, error)
	Deny    func(ctx context.Context, request, reason string) (GrantStatus, error)

	// RemoveHost takes a host out of the service (on), or ends its removal. The host is
	// given by its name, its gossip address, or the host name in one of its URLs.
	RemoveHost func(ctx context.Context, host string, on bool) (HostRemoval, error)

	// DrainHost asks proxies and load balancers to leave this host (on), or to use it again. The
	// host keeps serving whoever calls it. It is not an error if that was already done.
	DrainHost func(ctx context.Context, on bool) (HostDrain, error)

	// Sessions lists shells, opens or verifies their recordings, or ends one. The request
	// has been checked: its ID has only hexadecimal digits and dashes.
	Sessions func(context.Context, SessionRequest) (SessionAnswer, error)

	// LogLevel sets the lowest level that is logged: debug, info, warn or
	// error.
	LogLevel func(level string) error
}

// DrainEffect is what came of a drain or its end.
type DrainEffect struct {
	// Unchanged means that it was already done.
	Unchanged bool `json:"unchanged,omitempty"`
	// StillUsed means that the upstream is drained, but gets requests all the same
	// because no other one is available.
	StillUsed bool `json:"stillUsed,omitempty"`
	// Hosts is what it has done on each host; nil without gossip.
	Hosts *Hosts `json:"hosts,omitempty"`
}

// NotFoundError means that there is nothing with that name.
type NotFoundError struct {
	Kind string // "cluster", "upstream", "client", "request", "host", or a kind of shell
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
