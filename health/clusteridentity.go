package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/internal/hosts"
)

const (
	identityPath    = "/api/v1/namespaces/kube-system"
	identityTimeout = 5 * time.Second
	maxIdentityBody = 1 << 20
	// fromCache lets the API server answer from its watch cache, and so while etcd is slow.
	fromCache = "?resourceVersion=0"
	// Only the metadata is needed (Kubernetes API concepts, "Receiving
	// resources as PartialObjectMetadata").
	identityAccept = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json"
)

// ErrIdentityUnknown is wrapped by every error of [HTTPProber.ClusterIdentity].
// An unknown identity does not mean that it is another cluster.
var ErrIdentityUnknown = errors.New("cluster identity unknown")

// IdentityError is the type of every error of [HTTPProber.ClusterIdentity]. If none of its flags is
// set, the server has not answered the question, and may do so later.
type IdentityError struct {
	// Withheld says that the server does not show the namespace to this credential.
	Withheld bool
	// Unfamiliar says that it withholds it by an answer that is not Kubernetes', such as a web page.
	Unfamiliar bool
	// ServerError says that the answer is a 5xx.
	ServerError bool
	// Throttled says that the answer is 429.
	Throttled bool
	// Unauthenticated says that the server refuses the credential, or that the credential could
	// not be obtained.
	Unauthenticated bool
	// RetryAfter is how long the server wants no further question; at most a minute.
	RetryAfter time.Duration

	reason string
}

// Error implements error.
func (e *IdentityError) Error() string { return ErrIdentityUnknown.Error() + ": " + e.reason }

// Unwrap returns [ErrIdentityUnknown].
func (e *IdentityError) Unwrap() error { return ErrIdentityUnknown }

// ClusterIdentity returns the UID of the target's kube-system namespace, the
// usual identity of a cluster. Without a deadline in ctx, it takes at most 5s. Every error is an
// [*IdentityError]: the credential may not read it, or the server does not
// answer.
func (p *HTTPProber) ClusterIdentity(ctx context.Context, t Target) (uid string, err error) {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, identityTimeout)
		defer cancel()
	}
	a := p.get(ctx, t, identityPath+fromCache, identityAccept, maxIdentityBody, false)
	if a.err != nil {
		_, reason := classify(a.err)
		return "", &IdentityError{reason: address(t.URL) + ": " + reason}
	}
	if report := hosts.ParseReport(a.body); report != nil && report.UID != "" { // only if Authorize has asked for one
		return report.UID, nil
	}
	e := &IdentityError{reason: fmt.Sprintf("%s answers HTTP %d to %s", address(t.URL), a.code, identityPath)}
	switch {
	case a.code == http.StatusOK:
		if uid, ok := namespaceUID(a.body); ok {
			return uid, nil
		}
		e.Withheld, e.reason = true, fmt.Sprintf("%s does not answer %s with a namespace", address(t.URL), identityPath)
	case a.code == http.StatusTooManyRequests, a.code >= http.StatusInternalServerError:
		e.ServerError = a.code != http.StatusTooManyRequests
		if seconds, err := strconv.ParseUint(a.retryAfter, 10, 32); err == nil {
			e.RetryAfter = min(time.Duration(seconds)*time.Second, time.Minute)
		}
	case a.credentialErr != nil, a.code == http.StatusUnauthorized && a.credential:
		e.Unauthenticated = true
	default:
		e.Withheld = true
	}
	e.Unfamiliar, e.Throttled = e.Withheld && !kubernetesObject(a.body), a.code == http.StatusTooManyRequests
	return "", e
}

// kubernetesObject reports whether a body is an object of Kubernetes' API, such as a Status.
func kubernetesObject(body []byte) bool {
	var object struct {
		Kind     string
		Metadata *struct{}
	}
	return json.Unmarshal(body, &object) == nil && (object.Kind != "" || object.Metadata != nil)
}

// namespaceUID reads metadata.uid of the kube-system namespace.
func namespaceUID(body []byte) (string, bool) {
	var object struct {
		Metadata struct {
			Name string `json:"name"`
			UID  string `json:"uid"`
		} `json:"metadata"`
	}
	if json.Unmarshal(body, &object) != nil || object.Metadata.Name != "kube-system" {
		return "", false
	}
	uid := object.Metadata.UID
	if len(uid) > maxCheckName || !checkName([]byte(uid)) {
		return "", false
	}
	return uid, true
}
