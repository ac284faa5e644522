package portforward

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

const (
	// The request rate stays below a shared listener's default limits: 50 a second, and 40 in flight.
	requestsPerSecond = 30
	requestBurst      = 30

	requestTimeout = 10 * time.Second
	maxRetryAfter  = time.Minute
	maxErrorBytes  = 4 << 10
)

// api makes requests in one namespace, through the daemon.
type api struct {
	dial      func(context.Context) (net.Conn, error)
	namespace string
	userAgent string
	limiter   *rate.Limiter
	transport *http.Transport
	throttled atomic.Pointer[throttling] // nil until a lookup gets a 429

	checkTimeout time.Duration // see session.check
}

// throttling is a 429 response, which all lookups return until its Retry-After has passed.
type throttling struct {
	refusal error
	until   time.Time
}

func newAPI(o Options) *api {
	return &api{
		dial: o.Dial, namespace: o.Namespace, userAgent: o.UserAgent,
		checkTimeout: cmp.Or(o.checkTimeout, defaultCheckTimeout),
		limiter:      rate.NewLimiter(requestsPerSecond, requestBurst),
		transport: &http.Transport{
			DialContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return o.Dial(ctx) },
			IdleConnTimeout: 30 * time.Second,
		},
	}
}

// url returns the URL of a collection or, with segments, of an object or subresource.
func (a *api) url(k *kind, segments ...string) *url.URL {
	path := append([]string{k.api, "namespaces", a.namespace, k.names[1]}, segments...)
	return &url.URL{Scheme: "http", Host: "localhost", Path: strings.Join(path, "/")}
}

func (a *api) request(ctx context.Context, method string, u *url.URL) *http.Request {
	return (&http.Request{Method: method, URL: u, Header: http.Header{"User-Agent": {a.userAgent}}}).WithContext(ctx)
}

func (a *api) get(ctx context.Context, u *url.URL, into any) error {
	if t := a.throttled.Load(); t != nil && time.Now().Before(t.until) {
		return t.refusal
	}
	if err := a.limiter.Wait(ctx); err != nil {
		return err
	}
	req := a.request(ctx, http.MethodGet, u)
	req.Header.Set("Accept", "application/json")
	resp, err := a.transport.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("get %s: %w", u.Path, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		err := refusal(resp)
		if resp.StatusCode == http.StatusTooManyRequests {
			seconds, _ := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 16) // 0 if there is none
			a.throttled.Store(&throttling{err, time.Now().Add(min(time.Duration(seconds)*time.Second, maxRetryAfter))})
		}
		return err
	}
	if err := json.NewDecoder(resp.Body).Decode(into); err != nil {
		return fmt.Errorf("read %s: %w", u.Path, err)
	}
	return nil
}

// A StatusError is a server's refusal, worded as kubectl words it.
type StatusError struct {
	code            int
	reason, message string
}

// Error returns one line without control characters.
func (e *StatusError) Error() string {
	return message.OneLine(fmt.Sprintf("Error from server (%s): %s", e.reason, e.message))
}

func refusal(resp *http.Response) error {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorBytes)) // a part of the text is better than none
	e := &StatusError{
		resp.StatusCode, strings.ReplaceAll(http.StatusText(resp.StatusCode), " ", ""), strings.TrimSpace(string(body)),
	}
	var status metav1.Status
	if json.Unmarshal(body, &status) == nil && status.Message != "" {
		e.message = status.Message
		if status.Reason != "" {
			e.reason = string(status.Reason)
		}
	}
	return e
}

func hasCode(err error, code int) bool {
	e, ok := errors.AsType[*StatusError](err)
	return ok && e.code == code
}

// isInconclusive reports whether a lookup has failed in a way that says nothing about its target.
func isInconclusive(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	e, ok := errors.AsType[*StatusError](err)
	if !ok {
		return false
	}
	return e.code == http.StatusUnauthorized || e.code == http.StatusTooManyRequests ||
		e.code >= http.StatusInternalServerError
}
