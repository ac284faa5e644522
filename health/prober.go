package health

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

const maxProbeBody = 64 << 10

// HTTPProberOptions configures how an [HTTPProber] connects to API servers. All fields are optional.
type HTTPProberOptions struct {
	// TLS returns the configuration for a target. It is called before each
	// probe, so that rotated certificates take effect. It should return the
	// same pointer while nothing has changed: a new one closes the kept
	// connection. The configuration is cloned, never changed. Default: the
	// system's roots.
	TLS func(Target) *tls.Config

	// Dial opens TCP connections. Its ctx normally ends with the probe, but one dial per target may
	// continue for up to 30 s. Default: net.Dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)

	// Proxy is http.Transport.Proxy: the egress proxy for a request. Default: none.
	Proxy func(*http.Request) (*url.URL, error)

	// Authorize sets the credential headers for a target. If it fails, the probe is sent without them,
	// so that a broken exec plugin does not mark the server unhealthy. Default: no headers. Client
	// certificates are configured through TLS.
	Authorize func(ctx context.Context, t Target, h http.Header) error

	// Reauthorize is called once if an authenticated probe gets a 401. It sets the headers of a
	// refreshed credential, or returns an error if there is none.
	Reauthorize func(ctx context.Context, t Target, h http.Header) error

	// UserAgent is the User-Agent header. Default: "kuberelay-health".
	UserAgent string

	// Via is the value of the Kuberelay-Via header, which detects proxy loops. If it is empty, the
	// header is omitted.
	Via string
}

// HTTPProber is the [Prober] for API servers. It uses a dedicated HTTP/1.1 keep-alive connection for
// each target.
type HTTPProber struct {
	options HTTPProberOptions

	mu         sync.Mutex
	transports map[string]*transport // by target ID; guarded by mu
}

// NewHTTPProber returns a prober without connections.
func NewHTTPProber(opts HTTPProberOptions) *HTTPProber {
	opts.UserAgent = cmp.Or(opts.UserAgent, "kuberelay-health")
	if opts.Dial == nil {
		opts.Dial = new(net.Dialer).DialContext
	}
	return &HTTPProber{options: opts, transports: map[string]*transport{}}
}

// Probe implements [Prober].
func (p *HTTPProber) Probe(ctx context.Context, t Target, path string, fresh bool) Result {
	res := p.get(ctx, t, path, hosts.Accept, maxProbeBody, fresh)
	if res.err != nil {
		kind, reason := classify(res.err)
		if kind == Timeout {
			if errors.As(res.err, new(*neterr.ProxyError)) {
				res.phase = phaseTunnel
			}
			reason = res.phase.timeout(path)
			if res.phase == phaseDial || res.phase == phaseTunnel {
				kind = ConnectTimeout
			}
		}
		return Result{
			Kind: kind, Diagnosis: diagnoseError(kind, res.err), Err: &probeError{reason, res.err}, CredentialErr: res.credentialErr,
			connectTime:   res.connectTime,
			Unconnected:   res.phase > phaseIdle && res.phase < phaseResponse,
			handshakeDone: res.phase >= phaseResponse && t.URL.Scheme == "https",
		}
	}
	r := interpret(path, res.code, res.body, res.credential)
	if passed, ok := ctx.Value(probeSuccessKey{}).(*atomic.Int64); ok && r.Kind == Pass {
		passed.Store(time.Now().UnixNano())
	}
	r.CredentialErr = res.credentialErr
	r.RetryAfter = res.retryDelay()
	r.Latency = res.latency
	r.Reconnected = res.reconnected
	r.FlowControl = res.flowControl
	r.connectTime = res.connectTime
	r.Host = hosts.ParseReport(res.body)
	r.Revoked = hosts.IsRevocation(res.code, res.body)
	if refusal := hosts.ParseRefusal(res.body); r.Kind == Credential && refusal != "" {
		r.Err = &probeError{r.Err.Error(), errors.Join(r.Err, refusal)}
	}
	r.Diagnosis = diagnoseResponse(r, t)
	return r
}

// Forget closes the target's idle connection.
func (p *HTTPProber) Forget(id string) {
	p.mu.Lock()
	tr := p.transports[id]
	delete(p.transports, id)
	p.mu.Unlock()
	if tr != nil {
		tr.closeIdle()
	}
}

// httpResult is the response to one HTTP request, or its error.
type httpResult struct {
	code          int
	body          []byte // truncated to the limit
	credential    bool   // the request carried a credential
	credentialErr error
	reconnected   bool
	retryAfter    string // the Retry-After header
	flowControl   FlowControl
	phase         phase
	connectTime   time.Duration
	latency       time.Duration
	err           error
}

// retryDelay returns the Retry-After delay, capped at one minute, or zero.
func (res *httpResult) retryDelay() time.Duration {
	seconds, err := strconv.ParseUint(res.retryAfter, 10, 32)
	if err != nil {
		return 0
	}
	return min(time.Duration(seconds)*time.Second, time.Minute)
}

// get sends a GET request. It retries once after a 401 if the credential can be refreshed.
func (p *HTTPProber) get(ctx context.Context, t Target, path, accept string, limit int64, fresh bool) httpResult {
	tlsConfig, tr := p.transport(t)
	defer p.closeIfReplaced(t.ID, tr)

	header := http.Header{"User-Agent": {p.options.UserAgent}, "Accept": {accept}}
	if p.options.Via != "" {
		header[hosts.ViaHeader] = []string{p.options.Via}
	}
	credential, credentialErr := p.authorize(ctx, t, p.options.Authorize, header)
	if credentialErr == nil && tlsConfig != nil {
		credential = credential || len(tlsConfig.Certificates) > 0 || tlsConfig.GetClientCertificate != nil
	}
	r := &http.Request{Method: http.MethodGet, URL: endpoint(t.URL, path), Header: header}
	res := tr.send(ctx, r, limit, fresh)
	if res.code == http.StatusUnauthorized && credential && p.options.Reauthorize != nil {
		switch _, err := p.authorize(ctx, t, p.options.Reauthorize, header); {
		case err == nil:
			res = tr.send(ctx, r, limit, false)
		case errors.Is(err, context.DeadlineExceeded): // the refresh is still in progress
			credential = false
			credentialErr = err
		}
	}
	res.credential = credential
	res.credentialErr = credentialErr
	res.connectTime = tr.typicalConnectTime()
	return res
}

// authorize replaces the credential headers in h, and reports whether it set any. It uses at most half
// of the remaining time, so that the probe can still be sent if an exec plugin is slow.
func (p *HTTPProber) authorize(
	ctx context.Context, t Target, set func(context.Context, Target, http.Header) error, h http.Header,
) (bool, error) {
	if set == nil {
		return false, nil
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	// Use a separate map, so that a failure cannot leave a partial credential in h.
	given := http.Header{}
	if err := set(ctx, t, given); err != nil {
		return false, err
	}
	maps.DeleteFunc(h, func(k string, _ []string) bool {
		return k != "User-Agent" && k != "Accept" && k != hosts.ViaHeader
	})
	maps.Copy(h, given)
	return len(given) > 0, nil
}

// transport returns the target's transport, rebuilt if the TLS configuration was
// replaced.
func (p *HTTPProber) transport(t Target) (*tls.Config, *transport) {
	var source *tls.Config
	if p.options.TLS != nil {
		source = p.options.TLS(t)
	}
	p.mu.Lock()
	old := p.transports[t.ID]
	if old != nil && old.source == source {
		p.mu.Unlock()
		return source, old
	}
	tr := p.newTransport(source, t.Address)
	p.transports[t.ID] = tr
	p.mu.Unlock()
	if old != nil {
		old.closeIdle()
	}
	return source, tr
}

// closeIfReplaced closes the idle connections of a transport that was replaced or forgotten during a
// request.
func (p *HTTPProber) closeIfReplaced(id string, tr *transport) {
	p.mu.Lock()
	current := p.transports[id] == tr
	p.mu.Unlock()
	if !current {
		tr.closeIdle()
	}
}
