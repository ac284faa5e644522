package admin

import (
	"context"
	"net/http"
	"time"

	"go.uber.org/zap"
)

// RemovedHost is a host that an operator has removed from the installation.
type RemovedHost struct {
	Name string    `json:"name"`           // its name, or its gossip address if no host has ever reached it
	URLs []string  `json:"urls,omitempty"` // the host's addresses, which proxies no longer use
	At   time.Time `json:"at,omitzero"`
	By   string    `json:"by,omitempty"` // the host on which the operator removed it
}

// HostRemoval is the immediate result of removing or restoring a host.
type HostRemoval struct {
	RemovedHost
	Running   bool   `json:"running,omitempty"`   // the host still gossips
	Unchanged bool   `json:"unchanged,omitempty"` // the host to restore had not been removed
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

// RemoveHost removes a host from the installation: see [Operations].
func (c *Client) RemoveHost(ctx context.Context, host string) (result HostRemoval, err error) {
	err = c.do(ctx, http.MethodPost, "/control/v1/remove-host", hostRequest{host}, &result)
	return result, err
}

// RestoreHost undoes the removal of a host. It is not an error if the host was not removed.
func (c *Client) RestoreHost(ctx context.Context, host string) (result HostRemoval, err error) {
	err = c.do(ctx, http.MethodPost, "/control/v1/restore-host", hostRequest{host}, &result)
	return result, err
}
