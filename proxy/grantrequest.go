package proxy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/limit"
)

// GrantsPath is where a client requests grants: a GET is answered with what it can request
// at the cluster, and a POST of a [GrantRequest] with the [GrantState] that comes of it. It
// may follow /clusters/NAME. kuberelay request uses it.
const GrantsPath = "/kuberelay/v1/grants"

// maxGrantRequest bounds the body of a request, whose reason may be escaped.
const maxGrantRequest = 4 << 10

// GrantRequest is the body of a request for a grant.
type GrantRequest struct {
	Policy string `json:"policy,omitempty"` // of the grant; may be empty if there is only one at the cluster
	For    string `json:"for,omitempty"`    // a duration, such as 1h; empty: an hour, or the most that is possible
	Reason string `json:"reason,omitempty"` // required, but to end
	End    bool   `json:"end,omitempty"`    // gives back what was granted, or withdraws the request
}

// GrantState is a grant on request as its client sees it.
type GrantState struct {
	Cluster    string    `json:"cluster"`
	Policy     string    `json:"policy"`
	MaxFor     string    `json:"maxFor"`
	Approvals  int       `json:"approvals"`            // how many it needs
	Request    string    `json:"request,omitempty"`    // the ID of the present request; absent: there is none
	ApprovedBy []string  `json:"approvedBy,omitempty"` // operators
	For        string    `json:"for,omitempty"`        // while it waits for approvals
	Until      time.Time `json:"until,omitzero"`       // once it is in effect: its end

	// Denied is the ID of the last request if there is no present one, and an operator has
	// denied it on this host; DeniedReason is why, and may be empty.
	Denied       string `json:"denied,omitempty"`
	DeniedReason string `json:"deniedReason,omitempty"`
}

// GrantList is the answer to a GET.
type GrantList struct {
	Grants []GrantState `json:"grants"`
}

// Granting decides about requests for grants. Its errors are for the client.
type Granting interface {
	// Grants returns the grants that a client can request at a cluster.
	Grants(client, cluster string) []GrantState
	// RequestGrant records a request. An error that is a [*GrantError] has its own code.
	RequestGrant(ctx context.Context, client, cluster string, r GrantRequest) (GrantState, error)
}

// GrantError is why a request for a grant is refused.
type GrantError struct {
	Code    int // HTTP status: 400, 403, 409, 429 or 503
	Reason  metav1.StatusReason
	Message string
}

func (e *GrantError) Error() string { return e.Message }

// grants serves [GrantsPath], to which an escaped path leads.
func (v *visit) grants(escaped string) {
	granting := v.h.o.Shared.Granting
	client, ok := v.admit("use GET to list the grants that can be requested, and POST to request one")
	if !ok {
		return
	}
	defer client.Limiter.Done(limit.Short)
	v.cluster, _ = clusterOf(v.h.o.Shared.Cluster, escaped)
	if v.r.Method == http.MethodGet {
		if v.audit(answer{code: http.StatusOK}) {
			v.reply(GrantList{append([]GrantState{}, granting.Grants(client.Name, v.cluster)...)})
		}
		return
	}
	var asked GrantRequest
	if refused := v.read(&asked, &asked.Policy, &asked.For, &asked.Reason); refused != nil {
		v.deny(deniedBadPath, *refused)
		return
	}
	v.about = []audit.Annotation{
		{Key: annotationGrant, Value: asked.Policy}, {Key: annotationGrantFor, Value: asked.For}, {Key: annotationGrantReason, Value: asked.Reason},
	}
	if !asked.End && !v.recorded() { // giving rights back waits for no event
		answerAudit().write(v.w, v.auditID)
		return
	}
	state, err := granting.RequestGrant(v.r.Context(), client.Name, v.cluster, asked)
	if err != nil {
		v.deny(deniedForbidden, answerGrant(err))
		return
	}
	v.decided(state, audit.Annotation{Key: annotationGrantRequest, Value: state.Request})
}

// admit identifies the client of a GET or a POST, and has the request count as in flight until
// the caller ends that. usage is the answer to any other method.
func (v *visit) admit(usage string) (*Client, bool) {
	if v.r.Method != http.MethodPost && v.r.Method != http.MethodGet {
		v.w.Header().Set("Allow", "GET, POST")
		v.deny(deniedMethod, answer{code: http.StatusMethodNotAllowed, reason: metav1.StatusReasonMethodNotAllowed, cause: "Method", message: usage})
		return nil, false
	}
	client, ok := v.identify(v.accepted())
	if !ok {
		return nil, false
	}
	if err := client.Limiter.Admit(limit.Short); err != nil {
		v.deny(deniedLimit, answerLimit(err))
		return nil, false
	}
	return client, true
}

// decided records and answers a request that has had its effect.
func (v *visit) decided(state any, about ...audit.Annotation) {
	v.about = append(v.about, about...)
	e := v.event(answer{code: http.StatusOK})
	_ = v.h.o.Shared.Access.Load().Audit.Write(&e) // counted and logged there; what gives rights is on record
	v.reply(state)
}

// grantRequestTime is how long a client may take to send the body of a request for a grant.
const grantRequestTime = 5 * time.Second

// read decodes a request for a grant or an approval, and takes the secrets out of those of its
// texts that somebody has typed.
func (v *visit) read(into any, typed ...*string) *answer {
	_ = http.NewResponseController(v.w).SetReadDeadline(time.Now().Add(grantRequestTime)) // it ends with the body
	d := json.NewDecoder(http.MaxBytesReader(v.w, v.r.Body, maxGrantRequest))
	d.DisallowUnknownFields()
	err := d.Decode(into)
	if err == nil {
		for _, text := range typed {
			*text = v.access.Directory.Scrub(*text)
		}
		return nil
	}
	a := answerBadRequest("the request is invalid: " + v.access.Directory.Scrub(err.Error()))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		a.code, a.reason = http.StatusRequestEntityTooLarge, metav1.StatusReasonRequestEntityTooLarge
		a.message = fmt.Sprintf("the request is larger than %d bytes: shorten the reason", maxGrantRequest)
	}
	return &a
}

// recorded writes the event of a request that is about to have an effect, as
// [auditing.begin] does. It is false if the request must not have one.
func (v *visit) recorded() bool {
	log := v.h.o.Shared.Access.Load().Audit
	if !log.Blocks() {
		return true
	}
	e := v.event(answer{})
	e.Stage = audit.StageRequestReceived
	return log.Write(&e) == nil
}

// reply sends JSON.
func (v *visit) reply(document any) {
	body, err := json.Marshal(document)
	if err != nil { // structs of strings, numbers and times always marshal
		answerBadRequest("the answer cannot be encoded").write(v.w, v.auditID)
		return
	}
	h := v.w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	h.Set(auditIDHeader, v.auditID)
	v.w.WriteHeader(http.StatusOK)
	_, _ = v.w.Write(body) // the client may have left
}

func answerGrant(err error) answer {
	a := answer{code: http.StatusServiceUnavailable, reason: metav1.StatusReasonServiceUnavailable, cause: "Grant", message: err.Error()}
	if refused, ok := errors.AsType[*GrantError](err); ok {
		a.code, a.reason = refused.Code, refused.Reason
	}
	return a
}
