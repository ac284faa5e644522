package forward

import (
	"errors"
	"net"
	"strings"

	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// ErrNoUpstream is the cause of a failure for which no upstream could be tried.
var ErrNoUpstream = errors.New("all are down")

// unavailable returns the failure of a request that no upstream has processed. cause is the error of
// its last attempt, or [ErrNoUpstream].
//
// After Retry-After, kubectl repeats a request ten times before it prints anything. That carries it
// through the restart of an only server. In any other outage it would only hide the cause.
func (c *Cluster) unavailable(cause error) *Failure {
	states, _, retry := c.outlook()
	a := answer.NoUpstream(explain(cause, states))
	if !retry || isTimeout(cause) || certificateError(cause) || errors.As(cause, new(*net.DNSError)) {
		a.RetryAfter = 0
	}
	return &Failure{Answer: a, Cause: cause}
}

// explain puts a request's own error before the upstreams' states, which may be older. It leaves the
// error out if the states name the same cause.
func explain(cause error, states string) string {
	text := cause.Error()
	if lookup, ok := errors.AsType[*net.DNSError](cause); ok {
		text = lookup.Error()
	} else if sent, ok := errors.AsType[*h1.Error](cause); ok && sent.Timeout() {
		text = sent.Addr + ", " + sent.Phase.String() + ": i/o timeout" // as kubectl words it
	}
	gist := strings.TrimSpace(text[strings.LastIndexByte(text, ':')+1:])
	if certificateError(cause) {
		gist = "certificate"
	}
	switch {
	case states == "":
		return text
	case errors.Is(cause, ErrNoUpstream), strings.Contains(states, gist):
		return states
	}
	return text + "; " + states
}
