package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// dialTimeout suits a process on this machine or a nearby one.
	dialTimeout = 5 * time.Second

	// statusTimeout is generous: collecting the status never blocks on anything for more than a second.
	statusTimeout = 10 * time.Second

	// responseTimeout bounds everything else except a reload.
	responseTimeout = 30 * time.Second

	// maxResponse bounds the size of a response. It has room for a status with many clusters and the
	// maximum number of listed clients.
	maxResponse = 16 << 20
)

// Client talks to a running kuberelay through its control socket or, read-only, through its admin
// address. Its methods return an error that is [ErrNotRunning] if nothing listens there, [ErrSilent] if
// there is no response in time, and a [*RefusedError] if the process refuses. It is safe for concurrent
// use.
type Client struct {
	// Login is the login UID, which sudo does not change, or nil if it is unknown. The server uses it
	// to keep a revoked user from lifting revocations. Set it before the first request.
	Login *uint32

	where string // the socket or the address, for errors
	base  string // URL without a path
	http  *http.Client
}

// NewClient returns a client of the control socket at a path. It does not
// connect yet.
func NewClient(socket string) *Client {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "unix", socket)
	}}
	return &Client{where: socket, base: "http://localhost", http: newHTTPClient(transport)}
}

// NewAddressClient returns a client of an admin address, host:port or
// http://host:port, which serves the status but no operations. It does not
// connect yet.
func NewAddressClient(address string) (*Client, error) {
	hostport := strings.TrimSuffix(strings.TrimPrefix(address, "http://"), "/")
	u, err := url.Parse("http://" + hostport)
	if err != nil || u.Hostname() == "" || u.Port() == "" || "http://"+u.Host != "http://"+hostport {
		return nil, fmt.Errorf("%q is not an admin address: want HOST:PORT, such as 127.0.0.1:9801", address)
	}
	// No proxy: an admin address is nearby.
	transport := &http.Transport{DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext}
	return &Client{where: hostport, base: u.String(), http: newHTTPClient(transport)}, nil
}

func newHTTPClient(transport *http.Transport) *http.Client {
	return &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Status returns the status document.
func (c *Client) Status(ctx context.Context) (Status, error) {
	var s Status
	err := c.do(ctx, http.MethodGet, "/api/v1/status", nil, &s)
	return s, err
}

// Reload makes the process read its configuration file again, waits until it is
// in effect, and returns what changed. Errors in the file are the Problems of
// the [*RefusedError]. See [Operations] for force.
func (c *Client) Reload(ctx context.Context, force bool) (result Reloaded, err error) {
	err = c.do(ctx, http.MethodPost, "/control/v1/reload", reloadRequest{Force: force}, &result)
	return result, err
}

// Drain takes an upstream of a cluster out of service.
func (c *Client) Drain(ctx context.Context, cluster, upstream string) (DrainEffect, error) {
	var result drainResponse
	err := c.do(ctx, http.MethodPost, "/control/v1/drain", drainRequest{cluster, upstream}, &result)
	return result.DrainEffect, err
}

// Undrain puts an upstream back into service.
func (c *Client) Undrain(ctx context.Context, cluster, upstream string) (DrainEffect, error) {
	var result drainResponse
	err := c.do(ctx, http.MethodPost, "/control/v1/undrain", drainRequest{cluster, upstream}, &result)
	return result.DrainEffect, err
}

// do sends a request and decodes the response into a value that may be nil.
func (c *Client) do(ctx context.Context, method, path string, request, result any) error {
	timeout := responseTimeout
	switch {
	case method == http.MethodGet:
		timeout = statusTimeout
	case strings.HasSuffix(path, "/reload"):
		timeout += reloadTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var body io.Reader
	if request != nil {
		encoded, err := json.Marshal(request)
		if err != nil {
			return fmt.Errorf("encode the request: %w", err)
		}
		body = bytes.NewReader(encoded)
	}
	response, err := c.send(ctx, c.http, method, path, "application/json", body)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	read, err := io.ReadAll(io.LimitReader(response.Body, maxResponse+1))
	switch {
	case err != nil:
		return fmt.Errorf("%s: read the response: %w", c.where, err)
	case len(read) > maxResponse:
		return fmt.Errorf("%s: the response is larger than %d bytes", c.where, maxResponse)
	case response.StatusCode != http.StatusOK:
		return c.refused(response.StatusCode, read)
	case result == nil:
		return nil
	}
	if err := json.Unmarshal(read, result); err != nil {
		return fmt.Errorf("%s does not respond like kuberelay: %w", c.where, err)
	}
	return nil
}

// send sends a request, whose body may be nil, and returns once the response headers have arrived.
func (c *Client) send(
	ctx context.Context, client *http.Client, method, path, contentType string, body io.Reader,
) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, c.base+path, body)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.where, err)
	}
	if body != nil {
		r.Header.Set("Content-Type", contentType)
	}
	if c.Login != nil {
		r.Header.Set(loginHeader, fmt.Sprint(*c.Login))
	}
	response, err := client.Do(r)
	if err != nil {
		err = c.unreachable(err)
		if method != http.MethodGet && errors.Is(err, ErrSilent) {
			return nil, fmt.Errorf("%w; if it resumes, it may still carry out this request", err)
		}
		return nil, err
	}
	return response, nil
}

// RefusedError is the response of a process that refuses a request.
type RefusedError struct {
	Code     int      // HTTP status
	Problems []string // the reasons, at least one
}

// Error has a line for each problem.
func (e *RefusedError) Error() string { return strings.Join(e.Problems, "\n") }

func (c *Client) refused(code int, body []byte) error {
	var s metav1.Status
	if err := json.Unmarshal(body, &s); err != nil || s.Kind != "Status" || s.Message == "" {
		return fmt.Errorf("%s does not respond like kuberelay: HTTP status %d", c.where, code)
	}
	e := &RefusedError{Code: code}
	if s.Details != nil {
		for _, cause := range s.Details.Causes {
			e.Problems = append(e.Problems, cause.Message)
		}
	}
	if len(e.Problems) == 0 {
		e.Problems = []string{s.Message}
	}
	return e
}

// ErrNotRunning means that nothing listens where kuberelay should.
var ErrNotRunning = errors.New("kuberelay is not running")

// ErrNoSocket accompanies [ErrNotRunning] if the socket does not exist. The process may be using another one.
var ErrNoSocket = errors.New("there is no socket")

// ErrSilent means that a process accepts connections but does not respond.
var ErrSilent = errors.New("kuberelay does not respond")
