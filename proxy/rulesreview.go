package proxy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/auth/policy"
)

// rulesReview is the cluster's answer to a SelfSubjectRulesReview, from which kubectl auth can-i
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

// question is a review as the client has sent it.
type question struct {
	contentType string
	body        []byte
	long        bool // it has more than payloadSize, and body is empty
}

// asksRules reports whether a request is for a SelfSubjectRulesReview.
func asksRules(r *policy.Request) bool { return asks(r, "selfsubjectrulesreviews") }

// askInJSON has the cluster answer a SelfSubjectRulesReview so that it can be read here. The
// client gets JSON, too: every client of Kubernetes reads it.
func askInJSON(h http.Header) {
	h["Accept"] = []string{"application/json"}
	delete(h, "Accept-Encoding")
}

// maxRules bounds the cluster's answer in bytes.
const maxRules = 8 << 20

// narrow makes the cluster's answers about the client itself true of what it may do here.
func (s shared) narrow(x *exchange) {
	switch {
	case asksRules(&s.Request):
		s.narrowRules(x, x.at.resp)
	case s.Granted != (Granted{}) && s.Request.AsksOwnRights() && !asksAccess(&s.Request): // kubectl auth whoami
		text := "kuberelay: you are this user for what policy " + s.Grant.PolicyName + " allows, which is granted until " + s.Granted.Until.UTC().Format(time.RFC3339)
		x.at.resp.Header.Add("Warning", "299 - "+strconv.QuoteToASCII(text))
	}
}

// narrowRules replaces the cluster's answer to a SelfSubjectRulesReview with what the policy leaves
// of it, and adds the same for each of the client's other rights. An answer that cannot be read
// leaves no rules.
func (s shared) narrowRules(x *exchange, resp *http.Response) {
	if resp.StatusCode != http.StatusCreated && resp.StatusCode != http.StatusOK {
		return
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxRules+1))
	if err != nil { // as if it had broken off on its way to the client
		resp.Body = &peekedBody{ReadCloser: resp.Body, err: err}
		return
	}
	asked := question{contentType: x.r.Header.Get("Content-Type"), body: x.out.request.Payload, long: x.upload.body != nil}
	review := rulesReview{Kind: "SelfSubjectRulesReview", APIVersion: s.Request.Info.APIGroup + "/" + s.Request.Info.APIVersion}
	if err := review.narrow(s.Grant.Policy, asked, body); err != nil {
		review.Status.lacks(err.Error())
	}
	for _, other := range s.others() {
		if answer := s.askWith(x, other, asked.body); review.narrow(other.Policy, asked, answer) != nil {
			review.Status.lacks("what policy " + other.PolicyName + " allows is not listed, as the cluster did not answer for its user")
		}
	}
	// Both are required, and kubectl expects lists.
	review.Status.ResourceRules = append([]resourceRule{}, review.Status.ResourceRules...)
	review.Status.NonResourceRules = append([]nonResourceRule{}, review.Status.NonResourceRules...)
	document, err := json.Marshal(review)
	if err != nil { // structs of strings always marshal
		document = nil
	}
	resp.Body = &peekedBody{ReadCloser: resp.Body, head: document, err: io.EOF}
	resp.ContentLength = int64(len(document))
	resp.Header["Content-Length"] = []string{strconv.Itoa(len(document))}
	resp.Header["Content-Type"] = []string{"application/json"}
}

// askWith returns the cluster's answer to the client's question with another right; nil: none.
func (s shared) askWith(x *exchange, other right, body []byte) []byte {
	as, refused := s.with(x, other)
	if refused != nil {
		return nil
	}
	code, answer, err := as.ask(x)(http.MethodPost, x.escaped, body)
	if err != nil || code >= http.StatusMultipleChoices {
		return nil
	}
	return answer
}

// narrow adds what a policy leaves of one answer.
func (v *rulesReview) narrow(p *policy.Policy, asked question, answer []byte) error {
	if asked.long {
		return fmt.Errorf("cannot read a review of more than %d KiB: send only its namespace", payloadSize>>10)
	}
	namespace, known := asked.namespace()
	if !known {
		return fmt.Errorf("cannot read a review of the type %.80q: send JSON", asked.contentType)
	}
	var theirs struct{ Status rulesReviewStatus }
	if len(answer) > maxRules || json.Unmarshal(answer, &theirs) != nil {
		return errors.New("cannot read the cluster's answer")
	}
	v.Status.Incomplete = v.Status.Incomplete || theirs.Status.Incomplete
	v.Status.EvaluationError = cmp.Or(v.Status.EvaluationError, theirs.Status.EvaluationError)
	rules := make([]policy.Rule, 0, len(theirs.Status.ResourceRules)+len(theirs.Status.NonResourceRules))
	for _, r := range theirs.Status.ResourceRules {
		rules = append(rules, policy.Rule{Verbs: r.Verbs, APIGroups: r.APIGroups, Resources: r.Resources, ResourceNames: r.ResourceNames})
	}
	for _, r := range theirs.Status.NonResourceRules {
		rules = append(rules, policy.Rule{Verbs: r.Verbs, NonResourceURLs: r.NonResourceURLs})
	}
	left, whole := p.Narrow(rules, namespace)
	for _, r := range left {
		if len(r.NonResourceURLs) > 0 {
			v.Status.NonResourceRules = append(v.Status.NonResourceRules, nonResourceRule{r.Verbs, r.NonResourceURLs})
		} else {
			v.Status.ResourceRules = append(v.Status.ResourceRules, resourceRule{r.Verbs, r.APIGroups, r.Resources, r.ResourceNames})
		}
	}
	if !whole {
		v.Status.lacks("the policy has a wildcard that RBAC cannot express, and only the usual resources and subresources are listed")
	}
	return nil
}

// lacks says why rules are missing.
func (s *rulesReviewStatus) lacks(why string) {
	s.Incomplete = true
	if s.EvaluationError != "" {
		s.EvaluationError += "; "
	}
	s.EvaluationError += "kuberelay: " + why
}

// namespace is the one that the review is about.
func (q question) namespace() (namespace string, known bool) {
	kind, _, _ := mime.ParseMediaType(q.contentType)
	switch kind {
	case "application/json":
		var review struct{ Spec struct{ Namespace string } }
		known = json.Unmarshal(q.body, &review) == nil
		return review.Spec.Namespace, known
	case "application/vnd.kubernetes.protobuf":
		envelope, is := bytes.CutPrefix(q.body, []byte("k8s\x00"))
		return string(field(field(field(envelope, 2), 2), 1)), is
	}
	return "", false
}
