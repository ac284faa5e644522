// Package localreply has the responses that kuberelay gives in an API server's place, and the
// Audit-ID that each response carries.
package localreply

import (
	"encoding/json"
	"net/http"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Status is a response that kuberelay generates itself: a Kubernetes Status with the matching HTTP
// code. The code 503 must be used only for a request that no API server has processed, because
// clients send such a request to another host.
type Status struct {
	Code    int
	Reason  metav1.StatusReason
	Message string
	Cause   metav1.CauseType // what refused the request; it is sent in details.causes
	// RetryAfter is the value of the Retry-After header in seconds, or 0 to omit the header. It
	// must be set only for requests that were provably not processed, because client-go repeats any
	// verb, including POST, after a 5xx with Retry-After.
	RetryAfter int
	// Unanswered is the value of [hosts.UnansweredHeader], which is sent with [CauseLost] and [CauseTimeout].
	Unanswered bool
	Warning    string // sent as a Warning header, which kubectl shows even in discovery, where it hides Message
	Document   []byte // if not nil, this is sent in place of the Status
	// DocumentType is the media type of a Document that is sent byte for byte. If it is empty, Document is JSON.
	DocumentType string

	plain bool // only Message is sent, as text: see [Status.To]
}

// Write sends the response, together with the header fields that w already has.
func (a Status) Write(w http.ResponseWriter, auditID string) {
	status := metav1.Status{
		Kind:       "Status",
		APIVersion: "v1",
		Status:     metav1.StatusFailure,
		Message:    a.Message,
		Reason:     a.Reason,
		Code:       int32(a.Code),
		Details: &metav1.StatusDetails{
			Causes:            []metav1.StatusCause{{Type: a.Cause, Message: a.Message}},
			RetryAfterSeconds: int32(a.RetryAfter),
		},
	}
	body, err := json.Marshal(status)
	if err != nil { // a struct of strings and ints always marshals
		body = []byte(`{"kind":"Status","apiVersion":"v1","status":"Failure"}`)
	}
	if a.Document != nil {
		body = a.Document
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	if a.plain {
		body = []byte("kuberelay: " + message.OneLine(a.Message))
		h.Set("Content-Type", "text/plain; charset=utf-8")
		h.Set("X-Content-Type-Options", "nosniff")
	}
	if a.DocumentType == "" {
		body = append(body, '\n')
	} else {
		h.Set("Content-Type", a.DocumentType)
	}
	h.Set("Cache-Control", "no-cache, private")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	h.Set(AuditIDHeader, auditID)
	if a.Warning != "" {
		Warn(h, a.Warning)
	}
	if a.RetryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(a.RetryAfter))
	}
	if a.Code == http.StatusBadGateway || a.Code == http.StatusServiceUnavailable {
		h.Set(hosts.OwnAnswerHeader, "true")
	}
	if a.Cause == CauseLost || a.Cause == CauseTimeout {
		h.Set(hosts.UnansweredHeader, strconv.FormatBool(a.Unanswered))
	}
	w.WriteHeader(a.Code)
	w.Write(body) // an error means that the client has left
}
