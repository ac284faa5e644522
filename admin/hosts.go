package admin

import (
	"context"
	"net/http"
	"time"

	"go.uber.org/zap"
)

// RemovedHost is a host that an operator has taken out of the service.
type RemovedHost struct {
	Name string    `json:"name"`           // its name, or its gossip address if no host has ever reached it
	URLs []string  `json:"urls,omitempty"` // the host's addresses, which proxies no longer use
	At   time.Time `json:"at,omitzero"`
	By   string    `json:"by,omitempty"` // the host on which the operator removed it
}

// HostRemoval is the immediate result of removing a host, or of ending its removal.
type HostRemoval struct {
	RemovedHost
	Running   bool   `json:"running,omitempty"`   // the host still gossips
	Unchanged bool   `json:"unchanged,omitempty"` // there was no removal to end
	Hosts     *Hosts `json:"hosts,omitempty"`
}

type hostRequest struct {
	Host string `json:"host"`
}

func (r hostRequest) fields() []zap.Field { return []zap.Field{zap.String("host", r.Host)} }

func (r *hostRequest) texts() []*string { return []*string{&r.Host} }

func (c *Control) removeHost(on bool) func(context.Context, hostRequest) (any, error) {
	return func(ctx context.Context, r hostRequest) (any, error) {
		if r.Host == "" {
			return nil, invalid("host is required: a name that kuberelay hosts list shows")
		}
		return c.options.Operations.RemoveHost(ctx, r.Host, on)
	}
}

// RemoveHost takes a host out of the service: see [Operations].
func (c *Client) RemoveHost(ctx context.Context, host string) (answer HostRemoval, err error) {
	err = c.do(ctx, http.MethodPost, "/control/v1/remove-host", hostRequest{host}, &answer)
	return answer, err
}

// RestoreHost ends the removal of a host. It is not an error if there was none.
func (c *Client) RestoreHost(ctx context.Context, host string) (answer HostRemoval, err error) {
	err = c.do(ctx, http.MethodPost, "/control/v1/restore-host", hostRequest{host}, &answer)
	return answer, err
}
