package admin

import (
	"context"
	"net/http"
	"time"
)

// Change is a reload that has changed something. The zero value means that there was none.
type Change struct {
	At      time.Time `json:"at"`
	Changed []string  `json:"changed"` // one line each
}

// ReloadWithLastChange is [Client.Reload], and also returns the latest reload that has changed
// something: this one, or an earlier one. Processes of earlier releases do not report that.
func (c *Client) ReloadWithLastChange(ctx context.Context, force bool) (changed []string, last Change, err error) {
	var answer reloadAnswer
	err = c.do(ctx, http.MethodPost, "/control/v1/reload", reloadRequest{Force: force}, &answer)
	return answer.Changed, answer.Last, err
}
