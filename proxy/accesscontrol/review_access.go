package accesscontrol

import (
	"bytes"
	"mime"
	"net/http"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// Clients ask the cluster what they may do, for example for kubectl auth can-i and for the buttons
// of k9s and Lens. The cluster knows nothing of kuberelay's policy, so such a review is allowed
// only if both the policy and the cluster allow it.

// accessReview is a SelfSubjectAccessReview.
//
// Source: k8s.io/api/authorization/v1, types.go and generated.proto.
type accessReview struct {
	Kind       string             `json:"kind"`
	APIVersion string             `json:"apiVersion"`
	Metadata   struct{}           `json:"metadata"`
	Spec       accessReviewSpec   `json:"spec"`
	Status     accessReviewStatus `json:"status"`
}

type accessReviewSpec struct {
	Resource *resourceAttributes    `json:"resourceAttributes,omitempty"`
	Path     *nonResourceAttributes `json:"nonResourceAttributes,omitempty"`
}

type resourceAttributes struct {
	Namespace   string `json:"namespace,omitempty"`
	Verb        string `json:"verb,omitempty"`
	Group       string `json:"group,omitempty"`
	Version     string `json:"version,omitempty"`
	Resource    string `json:"resource,omitempty"`
	Subresource string `json:"subresource,omitempty"`
	Name        string `json:"name,omitempty"`
}

type nonResourceAttributes struct {
	Path string `json:"path,omitempty"`
	Verb string `json:"verb,omitempty"`
}

type accessReviewStatus struct {
	Allowed bool   `json:"allowed"`
	Reason  string `json:"reason"`
}

// isReviewOf reports whether a request is for a review of the client's own permissions.
func isReviewOf(r *policy.Request, review string) bool {
	info := r.Info
	return info.Resource == review && info.APIGroup == "authorization.k8s.io" && info.Verb == "create"
}

// isAccessReview reports whether a request is for a SelfSubjectAccessReview.
func isAccessReview(r *policy.Request) bool { return isReviewOf(r, "selfsubjectaccessreviews") }

// askedReview is an access review that a client has sent.
type askedReview struct {
	apiVersion string
	spec       accessReviewSpec
	requests   []*policy.Request // the requests that the review asks about
}

// readReview parses an access review, and reports whether it is about something that kuberelay
// decides. All other reviews go to the cluster. That includes malformed ones, for which the API
// server explains the error.
func readReview(r *policy.Request, in http.Header, body []byte) (asked askedReview, ok bool) {
	if !isAccessReview(r) || len(body) == 0 || !acceptsJSON(in) {
		return asked, false
	}
	asked.apiVersion = r.Info.APIGroup + "/" + r.Info.APIVersion
	if asked.spec, ok = reviewSpecOf(in.Get("Content-Type"), body); !ok {
		return asked, false
	}
	for _, q := range asked.spec.questions() {
		if request, err := q.Request(); err == nil { // an error means a verb that only RBAC knows
			asked.requests = append(asked.requests, request)
		}
	}
	return asked, len(asked.requests) > 0 || asked.impersonates()
}

// impersonates reports whether a review is about impersonation, which policies do not cover. The cluster
// cannot decide it either, because it sees only the user whom kuberelay impersonates.
func (a *askedReview) impersonates() bool {
	return a.spec.Resource != nil && a.spec.Path == nil && policy.Impersonates(a.spec.Resource.Verb)
}

// impersonation responds to a review about impersonation. It returns nil if the cluster has to allow
// the impersonation too, which is the case when the cluster gets the client's own token.
func (a *askedReview) impersonation(by *Caller) *forward.Failure {
	of := a.spec.Resource
	switch {
	case !by.Client.Allowed.Covers(by.As, of.Resource, of.Namespace, of.Name):
		return a.reply(false, "the client's allowImpersonation does not cover it")
	case by.Grant.Caller, by.Client.Allowed.Anyone:
		return nil
	}
	return a.reply(true, "the client's allowImpersonation covers it")
}

// reply responds to a review without forwarding it to the cluster.
func (a *askedReview) reply(allowed bool, reason string) *forward.Failure {
	review := accessReview{
		Kind: "SelfSubjectAccessReview", APIVersion: a.apiVersion, Spec: a.spec,
		Status: accessReviewStatus{Allowed: allowed, Reason: "kuberelay: " + reason},
	}
	document, err := json.Marshal(review)
	if err != nil { // a struct of strings always marshals
		return nil
	}
	return &forward.Failure{Answer: localreply.Status{Code: http.StatusCreated, Message: review.Status.Reason, Document: document}}
}

// refuse responds to a review about something that the policy does not allow. It returns nil if the
// policy allows it.
func (a *askedReview) refuse(p *policy.Policy) *forward.Failure {
	for _, request := range a.requests {
		if d := p.Decide(request); !d.Allowed {
			return a.reply(false, d.Reason())
		}
	}
	return nil
}

// acceptsJSON reports whether a client accepts a response in JSON, as all known clients do.
func acceptsJSON(in http.Header) bool {
	accepted := strings.Join(in["Accept"], ",")
	return accepted == "" || strings.Contains(accepted, "json") || strings.Contains(accepted, "*/*")
}

// mediaTypeOf returns the type of a request's body. As at the API server, the default is JSON.
func mediaTypeOf(contentType string) string {
	if contentType == "" {
		return "application/json"
	}
	kind, _, _ := mime.ParseMediaType(contentType)
	return kind
}

// reviewSpecOf reads what a review asks, in JSON or, as client-go sends it, in protobuf.
func reviewSpecOf(contentType string, body []byte) (spec accessReviewSpec, ok bool) {
	switch mediaTypeOf(contentType) {
	case "application/json":
		// Keys are case-sensitive, as for the API server, which has to evaluate the same review.
		var review struct {
			Spec accessReviewSpec `json:"spec"`
		}
		ok = json.Unmarshal(body, &review) == nil
		return review.Spec, ok
	case "application/vnd.kubernetes.protobuf":
		envelope, found := bytes.CutPrefix(body, []byte("k8s\x00"))
		if !found {
			return spec, false
		}
		asked := field(field(envelope, 2), 2) // field 2 of runtime.Unknown is the raw object, whose field 2 is the spec
		if a := field(asked, 1); a != nil {
			text := func(number protowire.Number) string { return string(field(a, number)) }
			spec.Resource = &resourceAttributes{text(1), text(2), text(3), text(4), text(5), text(6), text(7)}
		}
		if a := field(asked, 2); a != nil {
			spec.Path = &nonResourceAttributes{string(field(a, 1)), string(field(a, 2))}
		}
		return spec, true
	}
	return spec, false
}

// field returns a length-delimited field of a protobuf message, or nil if there is none.
func field(message []byte, number protowire.Number) (value []byte) {
	for len(message) > 0 {
		at, kind, n := protowire.ConsumeTag(message)
		if n < 0 {
			return nil
		}
		size := protowire.ConsumeFieldValue(at, kind, message[n:])
		if size < 0 {
			return nil
		}
		if at == number && kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(message[n:])
		}
		message = message[n+size:]
	}
	return value
}

// questions returns what a review asks of the policy. A review about all verbs yields one question
// for each verb.
func (s accessReviewSpec) questions() (all []policy.Question) {
	var q policy.Question
	switch {
	case s.Resource != nil && s.Path == nil:
		a := *s.Resource
		if a.Subresource == "" { // RBAC also accepts the resource pods/log
			a.Resource, a.Subresource, _ = strings.Cut(a.Resource, "/")
		}
		q = policy.Question{
			Verb: a.Verb, Resource: a.Resource + "." + a.Group, Subresource: a.Subresource,
			Namespace: a.Namespace, Name: a.Name,
		}
	case s.Path != nil && s.Resource == nil && strings.HasPrefix(s.Path.Path, "/"):
		q = policy.Question{Verb: s.Path.Verb, Resource: s.Path.Path}
	default:
		return nil
	}
	if q.Verb != "*" {
		return []policy.Question{q}
	}
	for _, verb := range []string{"get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"} {
		q.Verb = verb
		all = append(all, q)
	}
	return all
}
