package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
)

const (
	identityTimeout = 5 * time.Second
	maxIdentityBody = 1 << 20
	// Only the metadata is needed (Kubernetes API concepts, "Receiving
	// resources as PartialObjectMetadata").
	identityAccept = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json"
)

// ErrIdentityUnknown is wrapped by every error of [HTTPProber.ClusterIdentity].
// An unknown identity does not mean that it is another cluster.
var ErrIdentityUnknown = errors.New("cluster identity unknown")

// IdentityError is the error type of [HTTPProber.ClusterIdentity]. If no flag is set, there was no
// response, and a retry may succeed.
type IdentityError struct {
	// Withheld is true if the server does not return the namespace for this credential, as with a 403.
	Withheld bool
	// Unfamiliar is true if Withheld is, and the body is not a Kubernetes object but, say, a web page.
	Unfamiliar bool
	// Generic is true if Unfamiliar is, and the status is 200 or 404, as from a test server.
	Generic bool
	// Kubernetes is true if the body is a Kubernetes object, such as a Status.
	Kubernetes bool
	// ServerError is true for a 5xx response.
	ServerError bool
	// Throttled is true for a 429 response.
	Throttled bool
	// Unauthenticated is true if the credential was rejected or could not be obtained.
	Unauthenticated bool
	// RetryAfter is the response's Retry-After delay, capped at one minute.
	RetryAfter time.Duration
	// FlowControl is from the response's headers.
	FlowControl FlowControl
	// Failure says what has failed, without the server's URL.
	Failure string

	prefix string // the server's URL, and what separates it from Failure
}

// Error implements error.
func (e *IdentityError) Error() string {
	return ErrIdentityUnknown.Error() + ": " + e.prefix + e.Failure
}

// Unwrap returns [ErrIdentityUnknown].
func (e *IdentityError) Unwrap() error { return ErrIdentityUnknown }

// ClusterIdentity returns the UID of the target's kube-system namespace, which conventionally
// identifies a cluster. If ctx has no deadline, the timeout is 5 s. Every error is an
// [*IdentityError].
func (p *HTTPProber) ClusterIdentity(ctx context.Context, t Target) (uid string, err error) {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, identityTimeout)
		defer cancel()
	}
	res := p.get(ctx, t, clusteruid.Target, identityAccept, maxIdentityBody, false)
	if res.err != nil {
		_, reason := classify(res.err)
		return "", &IdentityError{Failure: reason, prefix: address(t.URL) + ": "}
	}
	if report := hosts.ParseReport(res.body); report != nil && report.UID != "" { // from a kuberelay host
		return report.UID, nil
	}
	e := &IdentityError{Failure: fmt.Sprintf("returns HTTP %d to %s", res.code, clusteruid.Path), prefix: address(t.URL) + " "}
	switch {
	case res.code == http.StatusOK:
		if uid, ok := namespaceUID(res.body); ok {
			return uid, nil
		}
		e.Withheld = true
		e.Failure = "does not return a namespace for " + clusteruid.Path
	case res.code == http.StatusTooManyRequests, res.code >= http.StatusInternalServerError:
		e.ServerError = res.code != http.StatusTooManyRequests
		e.RetryAfter = res.retryDelay()
	case res.credentialErr != nil, res.code == http.StatusUnauthorized && res.credential:
		e.Unauthenticated = true
	default:
		e.Withheld = true
	}
	e.FlowControl = res.flowControl
	e.Kubernetes = isKubernetesObject(res.body)
	e.Unfamiliar = e.Withheld && !e.Kubernetes
	e.Generic = e.Unfamiliar && (res.code == http.StatusOK || res.code == http.StatusNotFound)
	e.Throttled = res.code == http.StatusTooManyRequests
	return "", e
}

// isKubernetesObject reports whether a body is an object of Kubernetes' API, such as a Status.
func isKubernetesObject(body []byte) bool {
	var object struct {
		Kind     string
		Metadata *struct{}
	}
	return json.Unmarshal(body, &object) == nil && (object.Kind != "" || object.Metadata != nil)
}

// namespaceUID returns the UID of the kube-system namespace, if it is safe to log.
func namespaceUID(body []byte) (string, bool) {
	if uid, ok := clusteruid.Parse(body); ok && validName([]byte(uid)) {
		return uid, true
	}
	return "", false
}
