package admin

import (
	"context"
	"net/http"
	"time"
)

// Change describes a reload that changed something. The zero value means that no reload has.
type Change struct {
	At      time.Time `json:"at"`
	Changed []string  `json:"changed"` // one line each
}

// ReloadWithLastChange is like [Client.Reload], but also returns the latest reload that changed
// something, which may be this one. Processes of earlier releases do not report it.
func (c *Client) ReloadWithLastChange(ctx context.Context, force bool) (changed []string, last Change, err error) {
	var result reloadResponse
	err = c.do(ctx, http.MethodPost, "/control/v1/reload", reloadRequest{Force: force}, &result)
	return result.Changed, result.Last, err
}
