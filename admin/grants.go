package admin

import (
	"context"
	"net/http"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// GrantStatus is an access request that is pending, in effect or suspended.
type GrantStatus struct {
	Request    string    `json:"request"` // its ID
	Client     string    `json:"client"`  // the client, or CLIENT/PERSON
	Cluster    string    `json:"cluster"`
	Policy     string    `json:"policy"`
	Reason     string    `json:"reason"` // empty unless the caller is an operator
	Since      time.Time `json:"since,omitzero"`
	Until      time.Time `json:"until,omitzero"` // when the access ends, or when a pending request expires
	For        string    `json:"for,omitempty"`  // the requested duration; absent once it is in effect
	Approvals  int       `json:"approvals"`      // the number of approvals required
	ApprovedBy []string  `json:"approvedBy,omitempty"`
	Suspended  bool      `json:"suspended,omitempty"` // absent unless the access is suspended

	// Hosts is what an approval or a denial has done on each host. It is set only in the response to those
	// operations, and only with gossip.
	Hosts *Hosts `json:"hosts,omitempty"`
}

// Waits reports whether the access request is still pending.
func (g GrantStatus) Waits() bool { return g.For != "" }

// Operator is the user whose process connected to the control socket. If that process runs as root, it
// is the user who originally logged in.
type Operator struct {
	UID   uint32
	Known bool
}

// operatorOf identifies the approver. It refuses a caller who logged in as one user and switched to
// another user, except root: that caller could request access as one user and approve it as the other.
func operatorOf(ctx context.Context, login *uint32) (Operator, error) {
	uid, known := ctx.Value(uidKey{}).(uint32)
	if known && login != nil && *login != uid {
		if uid != 0 {
			return Operator{}, invalid("you have logged in as the user ID %d and run this as %d: approve requests as yourself, or as root with sudo",
				*login, uid)
		}
		uid = *login
	}
	return Operator{uid, known}, nil
}

type (
	approveRequest struct {
		Request string `json:"request"`
		// Login is the login UID, which the client reports and which is not verified. It replaces the
		// caller's UID only if the caller is root, who could not be kept from approving anyway.
		Login *uint32 `json:"login,omitempty"`
	}
	denyRequest struct {
		Request string `json:"request"`
		Reason  string `json:"reason,omitempty"`
	}
)

func (r approveRequest) fields() []zap.Field { return []zap.Field{zap.String("request", r.Request)} }

func (r denyRequest) fields() []zap.Field {
	return []zap.Field{zap.String("request", r.Request), zap.String("reason", r.Reason)}
}

func (g GrantStatus) outcome() []zap.Field {
	return []zap.Field{
		zap.String("client", g.Client), zap.String("cluster", g.Cluster), zap.String("policy", g.Policy),
		zap.Time("until", g.Until), zap.String("approved-by", strings.Join(g.ApprovedBy, ",")),
	}
}

func (c *Control) approve(ctx context.Context, r approveRequest) (any, error) {
	if r.Request == "" {
		return nil, invalid("request is required: the ID that kuberelay requests shows")
	}
	operator, err := operatorOf(ctx, r.Login)
	if err != nil {
		return nil, err
	}
	if err := callOf(ctx).record(); err != nil {
		return nil, err
	}
	return grantResult(c.options.Operations.Approve(ctx, r.Request, operator))
}

func (c *Control) deny(ctx context.Context, r denyRequest) (any, error) {
	if r.Request == "" {
		return nil, invalid("request is required: the ID that kuberelay requests shows")
	}
	if err := message.CheckReason(r.Reason); err != nil {
		return nil, invalid("%v", err)
	}
	return grantResult(c.options.Operations.Deny(ctx, r.Request, r.Reason))
}

// grantResult drops the result of an operation that has failed.
func grantResult(g GrantStatus, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return g, nil
}

// Approve approves an access request. The grant is in effect unless the result says that it is still
// waiting. login is the ID of the user who logged in, if that is known: sudo does not change it.
func (c *Client) Approve(ctx context.Context, request string, login *uint32) (g GrantStatus, err error) {
	err = c.do(ctx, http.MethodPost, "/control/v1/approve", approveRequest{request, login}, &g)
	return g, err
}

// Deny refuses an access request, or ends its grant. It returns what was denied or ended.
func (c *Client) Deny(ctx context.Context, request, reason string) (g GrantStatus, err error) {
	err = c.do(ctx, http.MethodPost, "/control/v1/deny", denyRequest{request, reason}, &g)
	return g, err
}
