package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// RevokeOrder is an operator's request to revoke access, or to lift a revocation.
type RevokeOrder struct {
	Client string    // a client, CLIENT/PERSON, or the ID of a client credential; never a token
	Lift   bool      // the revocation ends; Until and Reason are zero
	Until  time.Time // zero: until it is lifted
	Reason string
	// UnixUser is whose token of "kuberelay credential" the operator has given, if its uid may be somebody else's here.
	UnixUser string
	// Users holds the UID of the operator's process, followed by the login UID if that differs.
	// Unknown UIDs are left out.
	Users []uint32
	// Record writes the audit event. It must succeed before any permissions are restored: see
	// [ControlOptions].Intended.
	Record func() error
}

// Revoked is the immediate result of a revocation.
type Revoked struct {
	Client    string       `json:"client"`
	Cut       int          `json:"cut"`                 // requests and streams that were ended on this host
	Unseen    bool         `json:"unseen,omitempty"`    // no recent request by this person is known
	Until     time.Time    `json:"until,omitzero"`      // zero: until it is lifted
	Unchanged bool         `json:"unchanged,omitempty"` // there was no revocation to lift
	Hosts     *Hosts       `json:"hosts,omitempty"`     // nil without gossip
	Ended     *EndedShells `json:"ended,omitempty"`     // nil if no exec session was ended on this host

	// Also lists, separated by commas, the other names of the same Kubernetes user that were revoked.
	Also string `json:"also,omitempty"`
	// Similar is a caller who is still served, and may be who was meant: their name differs only in letter case, or
	// they have the same OIDC subject.
	Similar string `json:"similar,omitempty"`
	// Namesakes lists the clients and people that a cluster knows by the name of the
	// revoked client, and that are still served.
	Namesakes Lines `json:"namesakes,omitempty"`
	// Served lists those of Namesakes that are known to exist: clients, and people who have called.
	Served []string `json:"served,omitempty"`
	// Unsaved is true if this host has no state file, so that a restart ends the revocation.
	Unsaved bool `json:"unsaved,omitempty"`
	// FollowsPeople is true unless the process is v0.15.0 or earlier, whose revocations do not follow a person to
	// another spelling, address or uid, and ignore cutoffs of certificates.
	FollowsPeople bool `json:"followsPeople,omitempty"`
	// Unshared is how many of the recorded credentials did not fit into the message to the other hosts.
	Unshared int `json:"unshared,omitempty"`
	// Omitted lists the former credentials of a removed client that were not recorded, because other clients
	// match them now.
	Omitted Omissions `json:"omitted,omitempty"`
	// UnixUser is the account that a revoked uid stands for on all hosts, if that is known.
	UnixUser string `json:"unixUser,omitempty"`
	// Remaining is set only after a lift: see [Lifted].
	Remaining Lines `json:"remaining,omitempty"`
}

// EndedShells are exec sessions whose connection was closed. Their processes in the pod may keep
// running.
type EndedShells struct {
	Shells []ShellStatus `json:"shells"`
}

// Lifted is the immediate result of lifting a revocation.
type Lifted struct {
	Client    string `json:"client"`
	Unchanged bool   `json:"unchanged,omitempty"` // there was no revocation
	Hosts     *Hosts `json:"hosts,omitempty"`     // nil without gossip
	Also      string `json:"also,omitempty"`      // as in [Revoked]

	// Remaining lists the revoked names that are known to still refuse a credential of Client.
	Remaining Lines `json:"remaining,omitempty"`
}

type (
	revokeRequest struct {
		Client string `json:"client"`
		For    string `json:"for,omitempty"` // a duration, such as 24h; empty: until it is lifted
		Reason string `json:"reason,omitempty"`

		holder holder
	}
	unrevokeRequest struct {
		Client string `json:"client"`

		holder holder
	}
	checkNamesRequest struct {
		Clients []string `json:"clients"`
		Lift    bool     `json:"lift,omitempty"`

		holders []holder
	}
)

// holder is the result of [ControlOptions].UserOfToken.
type holder struct {
	unixUser string
	err      error
}

// replaceToken replaces text with the token's name, if it is a token.
func (c *Control) replaceToken(text *string) (h holder) {
	h.unixUser, h.err = c.options.UserOfToken(*text)
	*text = c.options.NameOfToken(*text)
	return h
}

func (r checkNamesRequest) fields() []zap.Field {
	return []zap.Field{zap.Strings("clients", r.Clients)}
}

func (r revokeRequest) fields() []zap.Field {
	return []zap.Field{zap.String("client", r.Client), zap.String("for", r.For), zap.String("reason", r.Reason)}
}

func (r unrevokeRequest) fields() []zap.Field { return []zap.Field{zap.String("client", r.Client)} }

func (r Revoked) outcome() []zap.Field { return []zap.Field{zap.Int("cut", r.Cut)} }

func (c *Control) revoke(ctx context.Context, r revokeRequest) (any, error) {
	if r.holder.err != nil {
		return nil, &InvalidError{r.holder.err}
	}
	o := RevokeOrder{Client: r.Client, Reason: r.Reason, UnixUser: r.holder.unixUser}
	if r.For != "" {
		d, err := time.ParseDuration(r.For)
		if err != nil || d <= 0 {
			return nil, invalid("for: %q: want a positive duration, such as 24h", r.For)
		}
		o.Until = c.now().Add(d).UTC()
	}
	if err := message.CheckReason(r.Reason); err != nil {
		return nil, invalid("%v", err)
	}
	done, err := c.applyRevocation(ctx, o)
	done.FollowsPeople = true
	return done, err
}

func (c *Control) unrevoke(ctx context.Context, r unrevokeRequest) (any, error) {
	done, err := c.applyRevocation(ctx, RevokeOrder{Client: r.Client, Lift: true, UnixUser: r.holder.unixUser})
	return Lifted{done.Client, done.Unchanged, done.Hosts, done.Also, done.Remaining}, err
}

func (c *Control) checkNames(ctx context.Context, r checkNamesRequest) (any, error) {
	var problems []error
	for i, name := range r.Clients {
		if err := r.holders[i].err; err != nil && !r.Lift {
			problems = append(problems, err)
			continue
		}
		o := RevokeOrder{Client: name, Lift: r.Lift, UnixUser: r.holders[i].unixUser}
		if err := c.options.Operations.CheckOrder(ctx, o); err != nil {
			problems = append(problems, errors.New(err.Error())) // 404 means that the process has no such operation
		}
	}
	if len(problems) > 0 {
		return nil, &InvalidError{errors.Join(problems...)}
	}
	return struct{}{}, nil
}

// applyRevocation revokes a client or lifts its revocation.
func (c *Control) applyRevocation(ctx context.Context, o RevokeOrder) (Revoked, error) {
	if o.Client == "" {
		return Revoked{}, invalid("client is required")
	}
	call := callOf(ctx)
	o.Users = call.users
	o.Record = call.record
	return c.options.Operations.Order(ctx, o)
}

// loginHeader carries the login UID that the client reports. It is a header because it applies to
// every operation.
const loginHeader = "Kuberelay-Login-Uid"

// usersOf returns [RevokeOrder].Users.
func usersOf(r *http.Request) (users []uint32) {
	who := senderOf(r)
	if who.UID != nil {
		users = append(users, *who.UID)
	}
	if who.LoginUID != nil {
		users = append(users, *who.LoginUID)
	}
	return slices.Compact(users)
}

// Revoke refuses a client from now on, for d or, if d is zero, until the revocation is lifted. The
// reason may be empty. client may also be a token, preferably prefixed with "Bearer ".
func (c *Client) Revoke(ctx context.Context, client string, d time.Duration, reason string) (Revoked, error) {
	request := revokeRequest{Client: client, Reason: reason}
	if d != 0 {
		request.For = d.String()
	}
	var result Revoked
	err := c.do(ctx, http.MethodPost, "/control/v1/revoke", request, &result)
	return result, err
}

// CheckNames returns an error unless [Client.Revoke], or with lift [Client.Lift], accepts each of the names. It changes
// nothing. v0.15.0 responds with 404.
func (c *Client) CheckNames(ctx context.Context, names []string, lift bool) error {
	return c.do(ctx, http.MethodPost, "/control/v1/check-names", checkNamesRequest{Clients: names, Lift: lift}, new(struct{}))
}

// Lift lifts a revocation.
func (c *Client) Lift(ctx context.Context, client string) (result Lifted, err error) {
	err = c.do(ctx, http.MethodPost, "/control/v1/unrevoke", unrevokeRequest{Client: client}, &result)
	return result, err
}
