package pin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

const (
	identityPath = "/api/v1/namespaces/kube-system"
	askTimeout   = 5 * time.Second
	maxBody      = 1 << 20
	// A server that does not answer is asked again after 1, 2, 4 and then every 5 s, or as late as
	// its Retry-After says.
	firstPause    = time.Second
	maxPause      = 5 * time.Second
	maxRetryAfter = time.Minute
)

var (
	errNoCredential = errors.New("its user's credential cannot be obtained")
	errRefused      = errors.New("it refuses the credential")
)

// answer is what a server has said about its cluster.
type answer struct {
	uid string // of kube-system; "": the server does not show it to this credential
	err error  // why there is no answer, or the credential was not accepted
}

// inquiry asks the server of a changed kubeconfig which cluster it belongs to. It uses only that
// kubeconfig's authority and credential, and runs its exec plugin at most once.
type inquiry struct {
	about    *kubeconfig
	endpoint *auth.Endpoint // with a plugin's certificate; nil before the first attempt
	lease    *auth.Lease

	last  answer
	final bool // asking again would not help
	pause time.Duration
	next  time.Time // no attempt before
}

// answer returns the server's answer, and asks for it if an attempt is due.
func (q *inquiry) answer(ctx context.Context, o *Options) answer {
	if q.final || time.Now().Before(q.next) {
		return q.last
	}
	if q.endpoint == nil && q.authenticate(ctx, o.UserAgent) != nil {
		q.last, q.final = answer{err: errNoCredential}, true
		return q.last
	}
	var retryAfter time.Duration
	q.last, retryAfter = q.ask(ctx, o)
	q.final = q.last.err == nil || errors.Is(q.last.err, errRefused)
	q.pause = min(max(2*q.pause, firstPause), maxPause)
	q.next = time.Now().Add(max(q.pause, retryAfter))
	return q.last
}

func (q *inquiry) authenticate(ctx context.Context, userAgent string) error {
	opened, err := open(q.about.config, userAgent)
	if err != nil {
		return err
	}
	defer opened.Close()
	q.lease, err = opened.Lease(ctx)
	q.endpoint = opened.Endpoint()
	return err
}

// ask sends one request. An API server answers it with the namespace, and a kuberelay host with a
// report, whatever the client's policy.
func (q *inquiry) ask(ctx context.Context, o *Options) (a answer, retryAfter time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	e := q.endpoint
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, e.URL.JoinPath(identityPath).String(), nil)
	if err != nil {
		return answer{err: err}, 0
	}
	request.Header = http.Header{"Accept": {hosts.Accept}, "User-Agent": {e.UserAgent}}
	if token := q.lease.Authorization(); !token.IsEmpty() && e.TLS != nil {
		request.Header.Set("Authorization", token.Reveal())
	}
	transport := &http.Transport{TLSClientConfig: e.TLS.Clone(), Proxy: e.Proxy, DialContext: o.Dial, DisableKeepAlives: true, TLSHandshakeTimeout: askTimeout}
	defer transport.CloseIdleConnections()
	resp, err := transport.RoundTrip(request)
	if err != nil {
		return answer{err: err}, 0
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody))
	if err != nil {
		return answer{err: err}, 0
	}
	seconds, _ := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 16) // 0 if there is none
	return interpret(resp.StatusCode, body), min(time.Duration(seconds)*time.Second, maxRetryAfter)
}

func interpret(code int, body []byte) answer {
	if report := hosts.ParseReport(body); report != nil && report.UID != "" {
		return answer{uid: report.UID}
	}
	switch code {
	case http.StatusOK:
		var namespace struct{ Metadata struct{ UID string } }
		_ = json.Unmarshal(body, &namespace) // anything else has no UID
		return answer{uid: namespace.Metadata.UID}
	case http.StatusForbidden, http.StatusNotFound:
		return answer{}
	case http.StatusUnauthorized:
		return answer{err: errRefused}
	}
	return answer{err: fmt.Errorf("it answers HTTP %d", code)}
}
