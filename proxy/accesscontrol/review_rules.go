package accesscontrol

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// rulesReview is the cluster's response to a SelfSubjectRulesReview, from which kubectl auth can-i
// --list is made.
//
// Source: k8s.io/api/authorization/v1, types.go and generated.proto.
type rulesReview struct {
	Kind       string            `json:"kind"`
	APIVersion string            `json:"apiVersion"`
	Metadata   struct{}          `json:"metadata"`
	Spec       struct{}          `json:"spec"`
	Status     rulesReviewStatus `json:"status"`
}

type rulesReviewStatus struct {
	ResourceRules    []resourceRule    `json:"resourceRules"`
	NonResourceRules []nonResourceRule `json:"nonResourceRules"`
	Incomplete       bool              `json:"incomplete"`
	EvaluationError  string            `json:"evaluationError,omitempty"`
}

type resourceRule struct {
	Verbs         []string `json:"verbs"`
	APIGroups     []string `json:"apiGroups,omitempty"`
	Resources     []string `json:"resources,omitempty"`
	ResourceNames []string `json:"resourceNames,omitempty"`
}

type nonResourceRule struct {
	Verbs           []string `json:"verbs"`
	NonResourceURLs []string `json:"nonResourceURLs,omitempty"`
}

// sentReview is a rules review as the client has sent it.
type sentReview struct {
	contentType string
	body        []byte
	long        bool // the review is larger than forward.PayloadSize, and body is empty
}

// isRulesReview reports whether a request is for a SelfSubjectRulesReview.
func isRulesReview(r *policy.Request) bool { return isReviewOf(r, "selfsubjectrulesreviews") }

// askInJSON requests an uncompressed JSON response, which access control can parse. For a
// SelfSubjectRulesReview the client then gets JSON too, which every Kubernetes client can read.
func askInJSON(h http.Header) {
	h["Accept"] = []string{"application/json"}
	delete(h, "Accept-Encoding")
}

// maxRulesSize is the maximum size of the cluster's response in bytes.
const maxRulesSize = 8 << 20

// narrowRules replaces the cluster's response to a SelfSubjectRulesReview with the rules that the
// policy also allows. It then adds the rules of each of the client's other grants in the same way.
// A response that cannot be parsed contributes no rules.
func (s shared) narrowRules(resp *http.Response) {
	if resp.StatusCode != http.StatusCreated && resp.StatusCode != http.StatusOK {
		return
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxRulesSize+1))
	if err != nil { // pass the error on, as if the body had been aborted on its way to the client
		resp.Body = forward.ReplaceBody(resp.Body, nil, err)
		return
	}
	asked := sentReview{contentType: s.HTTP.Header.Get("Content-Type"), body: s.Body.Payload, long: s.Body.Streamed()}
	review := rulesReview{
		Kind:       "SelfSubjectRulesReview",
		APIVersion: s.Caller.Request.Info.APIGroup + "/" + s.Caller.Request.Info.APIVersion,
	}
	if err := review.narrow(s.Caller.Grant, asked, body); err != nil {
		review.Status.markIncomplete(err.Error())
	}
	for _, other := range s.otherGrants() {
		if response := s.askWith(other, asked.body); review.narrow(other.Grant, asked, response) != nil {
			review.Status.markIncomplete("what policy " + other.PolicyName +
				" allows is not listed, as the cluster did not respond for its user")
		}
	}
	// Both fields are required, and kubectl expects lists rather than null.
	review.Status.ResourceRules = append([]resourceRule{}, review.Status.ResourceRules...)
	review.Status.NonResourceRules = append([]nonResourceRule{}, review.Status.NonResourceRules...)
	document, err := json.Marshal(review)
	if err != nil { // structs of strings always marshal
		document = nil
	}
	resp.Body = forward.ReplaceBody(resp.Body, document, io.EOF)
	resp.ContentLength = int64(len(document))
	resp.Header["Content-Length"] = []string{strconv.Itoa(len(document))}
	resp.Header["Content-Type"] = []string{"application/json"}
}

// askWith sends the client's review to the cluster with another grant, and returns the response's
// body, or nil if that fails.
func (s shared) askWith(other activeGrant, body []byte) []byte {
	as, refused := s.callerWith(other)
	if refused != nil {
		return nil
	}
	code, response, err := s.ask(as)(http.MethodPost, s.EscapedPath, body)
	if err != nil || code >= http.StatusMultipleChoices {
		return nil
	}
	return response
}

// narrow adds those rules from one response of the cluster that the policy also allows.
func (review *rulesReview) narrow(g *Grant, asked sentReview, response []byte) error {
	if asked.long {
		return fmt.Errorf("cannot read a review of more than %d KiB: send only its namespace", forward.PayloadSize>>10)
	}
	namespace, known := asked.namespace()
	if !known {
		return fmt.Errorf("cannot read a review of the type %.80q: send JSON", asked.contentType)
	}
	var theirs struct{ Status rulesReviewStatus }
	if len(response) > maxRulesSize || json.Unmarshal(response, &theirs) != nil {
		return errors.New("cannot read the cluster's response")
	}
	review.Status.Incomplete = review.Status.Incomplete || theirs.Status.Incomplete
	review.Status.EvaluationError = cmp.Or(review.Status.EvaluationError, theirs.Status.EvaluationError)
	rules := make([]policy.Rule, 0, len(theirs.Status.ResourceRules)+len(theirs.Status.NonResourceRules))
	for _, r := range theirs.Status.ResourceRules {
		rules = append(rules, policy.Rule{
			Verbs: r.Verbs, APIGroups: r.APIGroups, Resources: r.Resources, ResourceNames: r.ResourceNames,
		})
	}
	for _, r := range theirs.Status.NonResourceRules {
		rules = append(rules, policy.Rule{Verbs: r.Verbs, NonResourceURLs: r.NonResourceURLs})
	}
	if g.Policy.HasNamespaceList() && (g.As != nil || g.People != nil) {
		// The cluster's rules are for the impersonated user, but namespaces are listed as the
		// credential's own user.
		rules = append(rules, policy.NamespaceListRule())
	}
	allowed, complete := g.Policy.Narrow(rules, namespace)
	for _, r := range allowed {
		if len(r.NonResourceURLs) > 0 {
			review.Status.NonResourceRules = append(review.Status.NonResourceRules, nonResourceRule{r.Verbs, r.NonResourceURLs})
		} else {
			review.Status.ResourceRules = append(review.Status.ResourceRules,
				resourceRule{r.Verbs, r.APIGroups, r.Resources, r.ResourceNames})
		}
	}
	if !complete {
		review.Status.markIncomplete("the policy has a wildcard that RBAC cannot express, and only the usual resources and subresources are listed")
	}
	return nil
}

// markIncomplete marks the review as incomplete, and adds the reason.
func (s *rulesReviewStatus) markIncomplete(why string) {
	s.Incomplete = true
	if s.EvaluationError != "" {
		s.EvaluationError += "; "
	}
	s.EvaluationError += "kuberelay: " + why
}

// namespace returns the namespace that the review is about.
func (q sentReview) namespace() (namespace string, known bool) {
	switch mediaTypeOf(q.contentType) {
	case "application/json":
		var review struct{ Spec struct{ Namespace string } }
		known = json.Unmarshal(q.body, &review) == nil
		return review.Spec.Namespace, known
	case "application/vnd.kubernetes.protobuf":
		envelope, found := bytes.CutPrefix(q.body, []byte("k8s\x00"))
		return string(field(field(field(envelope, 2), 2), 1)), found
	}
	return "", false
}
