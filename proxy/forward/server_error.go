package forward

import (
	"bytes"
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/steering"
)

// fromEtcd recognises the errors of etcd and its client, which are not compared. A KMS v1 plugin
// also returns a bare "rpc error", but the API server reports that after "Internal error occurred".
//
// Source: go.etcd.io/etcd, api/v3rpc/rpctypes; k8s.io/apiserver, pkg/storage/errors and pkg/storage/etcd3.
var fromEtcd = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`etcdserver: |could not be completed at this time|^rpc error: code = `)
})

func containsAny(body []byte, texts []string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return bytes.Contains(body, []byte(text)) })
}

// comparableError returns the current attempt's error, if it is worth comparing with another server's response.
// An error of etcd is reported for a test from storage instead.
func (x *exchange) comparableError() (e steering.ServerError, ok bool) {
	o := x.attempt.outcome
	resp := x.attempt.resp
	serverFailed := o == outcomeServerError || o == outcomeUnavailable || o == outcomeColdCache
	if !serverFailed || !x.comparable() || x.Cluster.Hosts.Is(x.attempt.ID()) { // a host compares its own servers
		return e, false
	}
	timeout := resp.StatusCode == http.StatusGatewayTimeout
	expired := x.deadlineOf(x.attempt.sent).passed()
	if timeout && (x.HTTP.Method == http.MethodHead || expired) {
		return e, false
	}
	e = x.attempt.readServerError()
	body := peekBody(resp) // it has arrived by now
	switch {
	case !failedAdmission(e) && fromEtcd().MatchString(e.Message):
		x.Cluster.Health.StorageFailed(x.attempt.ID())
		return e, false
	case !failedAdmission(e) && expired,
		o == outcomeColdCache && !bytes.Contains(body, []byte("failed to list")), // the cache is only starting
		timeout && isRequestTimeout(body),
		lostAtHost(resp) != nil, // a host that has not been probed yet
		x.failsEverywhere(e):
		return e, false
	}
	return e, true
}

// readServerError returns the error in the attempt's response. Only the first call waits for the body and parses it.
func (a *attempt) readServerError() steering.ServerError {
	if a.serverErrorRead {
		return a.serverError
	}
	cancel := a.cancel
	defer timeoutGuard.After(peekTime, func() { cancel(flight.ErrAbandoned) }).Stop()
	a.serverError = newServerError(a.resp.StatusCode, peekBody(a.resp))
	a.serverErrorRead = true
	return a.serverError
}

// maxComparedPath bounds the size of a [steering.Request]. Valid names give paths of up to about 700 bytes.
const maxComparedPath = 1024

// comparable reports whether an error in response to the request can say something about the API server.
func (r *Request) comparable() bool {
	t := r.Target
	first, _, _ := strings.Cut(strings.TrimLeft(r.Path, "/"), "/")
	ofOneServer := first == "healthz" || first == "livez" || first == "readyz" || t.Profile
	proxiedBelowGateway := !t.IsResource && strings.Contains(r.Path, "/proxy")
	proxied := r.isProxied() || proxiedBelowGateway
	return !ofOneServer && !proxied && len(r.Path) <= maxComparedPath
}

// urlQuery matches the query of a URL in a message. That of an exec has the command, which may contain a secret.
var urlQuery = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\?[^\s"]+`) })

// newServerError reads the message from the start of a body: a Status as JSON or protobuf, or plain text.
func newServerError(code int, body []byte) steering.ServerError {
	const maxMessage = 300
	text := cmp.Or(statusMessage(body), string(body))
	text = urlQuery().ReplaceAllString(strings.TrimSpace(text), "")
	return steering.ServerError{Code: code, Message: message.Cut(message.OneLine(text), maxMessage)}
}

// failedAdmission recognises the API server's own response to a write for which it could not call an
// admission webhook. Nothing was stored then. A webhook's own denial begins with other words.
func failedAdmission(e steering.ServerError) bool {
	return e.Code == http.StatusInternalServerError &&
		strings.HasPrefix(e.Message, "Internal error occurred: failed calling webhook ")
}

// execStatusLen is the least that a server sends over a WebSocket to report a command's result.
const execStatusLen = len(`{"metadata":{},"status":"Success"}`)

// execError finds the internal error of an exec or attach in the frames of its WebSocket. Since Kubernetes
// 1.30, the API server responds with 101 before it dials the kubelet, and reports a failure on channel 3.
//
// Source: k8s.io/apiserver, pkg/util/proxy/streamtranslator.go.
func execError(frames []byte) *steering.ServerError {
	const start = "\x03" + `{"metadata":{},"status":"Failure","message":"Internal error occurred: `
	i := bytes.Index(frames, []byte(start))
	if i < 0 {
		return nil
	}
	return new(newServerError(http.StatusInternalServerError, frames[i+1:]))
}

// kubeletFailure matches such an error if the kubelet was unreachable or has refused the API server, and not
// if the pod lacks the container or the command.
//
// Source: k8s.io/client-go, transport/spdy/spdy.go; k8s.io/kubernetes, pkg/kubelet/server/server.go.
var kubeletFailure = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^Internal error occurred: (error sending request|unable to upgrade connection: (Unauthorized|Forbidden))`)
})
