package health

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// ResultKind classifies a sample, which is the outcome of a probe or of a client request.
type ResultKind uint8

const (
	// Unprobed: there is no sample yet.
	Unprobed ResultKind = iota
	// Pass: the upstream is ready, or responds without revealing its readiness (403, 404, 429).
	Pass
	// NotReady: the upstream responds with a failure status.
	NotReady
	// ShuttingDown: the upstream responds that it is shutting down or still starting.
	ShuttingDown
	// Refused: nothing listens on the port.
	Refused
	// Unreachable: there is no route to the host, or a firewall rejects the connection.
	Unreachable
	// Unresolved: the host name could not be resolved.
	Unresolved
	// Timeout: no response arrived in time, although the connection may have been established.
	Timeout
	// ConnectTimeout: the TCP connection was not established in time.
	ConnectTimeout
	// Reset: the connection broke before the response was complete.
	Reset
	// Certificate: the server's certificate does not verify.
	Certificate
	// Credential: the server refuses the probe's credential (401, or a TLS
	// alert about the client certificate).
	Credential
	// Protocol: the server does not speak TLS or HTTP as expected.
	Protocol
	// Local: the failure is on this host, such as a lack of file descriptors or ports. It does not
	// count against the upstream.
	Local
	// WrongCluster: the server belongs to another cluster. Only a [Prober] that
	// compares identities returns it; [HTTPProber] does not.
	WrongCluster
	// Unverified: the server is ready, but its cluster identity is unverified. It counts as a failure.
	// Only a [Prober] that compares identities returns it.
	Unverified
	// Alive: the upstream has responded to a client request, but could have done so without etcd.
	Alive
	// RequestFailed: a client request has failed, perhaps because of its client. Only a probe can tell.
	RequestFailed

	resultKinds
)

var resultKindNames = [resultKinds]string{
	"unprobed", "pass", "not-ready", "shutting-down", "refused", "unreachable", "unresolved",
	"timeout", "connect-timeout", "reset", "certificate", "credential", "protocol", "local", "wrong-cluster", "unproved",
	"alive", "request-failed",
}

// String returns a short name in lower case, fit for a metric's label.
func (k ResultKind) String() string {
	if k < resultKinds {
		return resultKindNames[k]
	}
	return "kind(" + strconv.Itoa(int(k)) + ")"
}

// isTimeout reports whether k is either kind of timeout.
func (k ResultKind) isTimeout() bool { return k == Timeout || k == ConnectTimeout }

// isUnanswered reports whether k is a timeout, or a packet that has not reached the server.
func (k ResultKind) isUnanswered() bool { return k.isTimeout() || k == Unreachable }

// Result is the outcome of one probe.
type Result struct {
	Kind ResultKind
	// Diagnosis says what is wrong, for operators. If it is empty, it follows from Kind.
	Diagnosis cause.Cause
	// Code is the HTTP status, or 0 if there was no response. A 429 makes the group back off.
	Code int
	// RetryAfter is the response's Retry-After delay, capped at one minute.
	RetryAfter time.Duration
	// Latency is the time from sending the request to the end of the response, or 0 if there was no response.
	// It excludes the time to connect and to obtain a credential.
	Latency time.Duration
	// Err is the reason why there was no usable response. It contains no secrets.
	Err error
	// FailedChecks are the names after "[-]" in the response's body, in its order.
	FailedChecks []string
	// Note is a remark about a pass, such as "readyz forbidden, treated as
	// ready".
	Note string
	// CredentialErr is set if the probe was sent unauthenticated because no credential could be
	// obtained.
	CredentialErr error
	// Anonymous is true if the probe has deliberately omitted its credential. Only a [Prober] that does so sets it.
	Anonymous bool
	// Reconnected is true if the probe used a new connection, and so may have reached a different
	// process than the previous probe.
	Reconnected bool
	// Unconnected is true if the probe failed before its connection was established.
	Unconnected bool
	// FlowControl is from the response's headers.
	FlowControl FlowControl
	// Host is the upstream's report if it is a kuberelay host, and nil otherwise.
	Host *hosts.Report
	// Revoked is true if a kuberelay host rejected the credential as revoked.
	Revoked bool

	// handshakeDone is true if the probe completed a TLS handshake before it timed out, which shows
	// that the process is slow but alive.
	handshakeDone bool
	// connectTime is how long a new connection to the target usually takes, or zero if unknown.
	connectTime time.Duration
}

// inconclusive reports whether the server has responded, but this host cannot judge it yet, as while it waits
// for the cluster's UID.
func (r Result) inconclusive() bool { return r.Kind == Local && r.Code != 0 }

// Reason describes the result of probing path in one line.
func (r Result) Reason(path string) string {
	switch {
	case r.Err != nil:
		return r.Err.Error()
	case r.Kind == Pass && r.Note != "":
		return r.Note
	case r.Kind == Pass:
		return path + " passes"
	case len(r.FailedChecks) > 0:
		return oneLine(fmt.Sprintf("%s check [%s] failed", strings.TrimPrefix(path, "/"), listChecks(r.FailedChecks)))
	case r.Code != 0:
		return fmt.Sprintf("%s returns HTTP %d", path, r.Code)
	}
	return r.Kind.String()
}

// listChecks lists only the first few checks, because a starting server fails a dozen.
func listChecks(checks []string) string {
	const shown = 3
	if len(checks) <= shown {
		return strings.Join(checks, " ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(checks[:shown], " "), len(checks)-shown)
}

// Prober probes one path of one target. Probe is called from several
// goroutines, at most twice at a time for one target; it must return soon after
// ctx is done.
type Prober interface {
	// Probe requests path, over a new connection if fresh.
	Probe(ctx context.Context, t Target, path string, fresh bool) Result
	// Forget releases the resources of a removed target.
	Forget(id string)
}
