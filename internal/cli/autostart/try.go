package autostart

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/kube/whoami"
)

// tryTimeout is enough for a slow exec plugin, and short enough to wait for.
const tryTimeout = 10 * time.Second

// Try sends a request through the proxy, and returns an error if kubectl would not reach the cluster now.
// An API server's 403 counts as success, because the user's policy may allow very little.
func (p Proxy) Try(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.Address()+"/version", http.NoBody)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no response within %v. If the context's exec plugin waits for a login, log in with kubectl --context=%q version",
			tryTimeout, p.Original)
	}
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return nil
	}
	body, _ := io.ReadAll(io.LimitReader(response.Body, 1<<16)) // without a body, the status code is reported
	if response.StatusCode == http.StatusForbidden && !whoami.IsGatewayRefusal(response.StatusCode, body) {
		return nil
	}
	var status struct{ Message string }
	if json.Unmarshal(body, &status) != nil || status.Message == "" {
		return errors.New(response.Status)
	}
	return errors.New(status.Message)
}
