package admin

import (
	"context"
	"net/http"

	"go.uber.org/zap"
)

// HostDrain is the immediate result of draining or undraining this host.
type HostDrain struct {
	Unchanged bool `json:"unchanged,omitempty"` // the host was already in that state
	Unsaved   bool `json:"unsaved,omitempty"`   // there is no state file, so a restart ends the drain
}

type hostDrainRequest struct{}

func (hostDrainRequest) fields() []zap.Field { return nil }

func (c *Control) drainHost(on bool) func(context.Context, hostDrainRequest) (any, error) {
	return func(ctx context.Context, _ hostDrainRequest) (any, error) {
		return c.options.Operations.DrainHost(ctx, on)
	}
}

// DrainHost takes the process's host out of load balancing: see [Operations].
func (c *Client) DrainHost(ctx context.Context) (HostDrain, error) {
	return c.postHostDrain(ctx, "/control/v1/drain-host")
}

// UndrainHost returns the process's host to load balancing. It is not an error if it was not drained.
func (c *Client) UndrainHost(ctx context.Context) (HostDrain, error) {
	return c.postHostDrain(ctx, "/control/v1/undrain-host")
}

func (c *Client) postHostDrain(ctx context.Context, path string) (result HostDrain, err error) {
	err = c.do(ctx, http.MethodPost, path, hostDrainRequest{}, &result)
	return result, err
}
