package admin

import (
	"context"
	"errors"
	"net/http"

	"go.uber.org/zap"
)

// HostDrain is the immediate result of draining this host, or of ending that.
type HostDrain struct {
	Unchanged bool `json:"unchanged,omitempty"` // it was already done
	Unsaved   bool `json:"unsaved,omitempty"`   // there is no state file, so a restart ends the drain
}

type hostDrainRequest struct{}

func (hostDrainRequest) fields() []zap.Field { return nil }

func (c *Control) drainHost(on bool) func(context.Context, hostDrainRequest) (any, error) {
	return func(ctx context.Context, _ hostDrainRequest) (any, error) {
		return c.options.Operations.DrainHost(ctx, on)
	}
}

// DrainHost takes the host of the process out of use: see [Operations].
func (c *Client) DrainHost(ctx context.Context) (HostDrain, error) {
	return c.orderHostDrain(ctx, "/control/v1/drain-host")
}

// UndrainHost lets the host of the process be used again. It is not an error if it was not drained.
func (c *Client) UndrainHost(ctx context.Context) (HostDrain, error) {
	return c.orderHostDrain(ctx, "/control/v1/undrain-host")
}

func (c *Client) orderHostDrain(ctx context.Context, path string) (answer HostDrain, err error) {
	err = c.do(ctx, http.MethodPost, path, hostDrainRequest{}, &answer)
	if refused, ok := errors.AsType[*RefusedError](err); ok && refused.Code == http.StatusMethodNotAllowed { // as for any unknown route
		refused.Problems = []string{"the running kuberelay is of an earlier release, which cannot be drained: restart it to complete the upgrade"}
	}
	return answer, err
}
