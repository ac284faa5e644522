package autostart

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
)

// tryTimeout is enough for a slow exec plugin, and short enough to wait for.
const tryTimeout = 10 * time.Second

// Try sends a request through the proxy, and returns an error if kubectl would not reach the cluster now.
// An API server's 403 counts as success, because the user's policy may allow very little.
func (u User) Try(ctx context.Context, p Proxy) error {
	cert, err := u.readCertificate(p)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+p.Address()+"/version", http.NoBody)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+kubecred.AutostartPlaceholder)
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: cert.roots, MinVersion: tls.VersionTLS12}}
	response, err := transport.RoundTrip(request)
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
