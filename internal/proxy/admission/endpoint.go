package admission

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// What kuberelay's own endpoints have in common.

// maxGrantRequest bounds the body of a request, whose reason may be escaped.
const maxGrantRequest = 4 << 10

// admit identifies the client of a GET or a POST, and has the request count as in flight until
// the caller ends that. usage is the answer to any other method.
func (in *incoming) admit(usage string) (*Client, bool) {
	if in.r.Method != http.MethodPost && in.r.Method != http.MethodGet {
		in.w.Header().Set("Allow", "GET, POST")
		in.deny(admin.DeniedMethod, answer.Status{Code: http.StatusMethodNotAllowed, Reason: metav1.StatusReasonMethodNotAllowed, Cause: "Method", Message: usage})
		return nil, false
	}
	client, ok := in.identify(in.accepted())
	if !ok {
		return nil, false
	}
	if err := client.Limiter.Admit(limit.Short); err != nil {
		in.deny(admin.DeniedLimit, answer.Limit(err))
		return nil, false
	}
	return client, true
}

// decided records and answers a request that has had its effect.
func (in *incoming) decided(state any, about ...audit.Annotation) {
	in.about = append(in.about, about...)
	e := in.event(answer.Status{Code: http.StatusOK})
	_ = in.listener.Shared.Access.Load().Audit.Write(&e) // counted and logged there; what gives rights is on record
	in.reply(state)
}

// grantRequestTime is how long a client may take to send the body of a request for a grant.
const grantRequestTime = 5 * time.Second

// read decodes a request for a grant or an approval, and takes the secrets out of those of its
// texts that somebody has typed.
func (in *incoming) read(into any, typed ...*string) *answer.Status {
	_ = http.NewResponseController(in.w).SetReadDeadline(time.Now().Add(grantRequestTime)) // it ends with the body
	d := json.NewDecoder(http.MaxBytesReader(in.w, in.r.Body, maxGrantRequest))
	d.DisallowUnknownFields()
	err := d.Decode(into)
	if err == nil {
		for _, text := range typed {
			*text = in.access.Directory.Scrub(*text)
		}
		return nil
	}
	a := answer.BadRequest("the request is invalid: " + in.access.Directory.Scrub(err.Error()))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		a.Code, a.Reason = http.StatusRequestEntityTooLarge, metav1.StatusReasonRequestEntityTooLarge
		a.Message = fmt.Sprintf("the request is larger than %d bytes: shorten the reason", maxGrantRequest)
	}
	return &a
}

// recorded writes the event of a request that is about to have an effect, as
// [shared.auditReceived] does. It is false if the request must not have one.
func (in *incoming) recorded() bool {
	log := in.listener.Shared.Access.Load().Audit
	if !log.Blocks() {
		return true
	}
	e := in.event(answer.Status{})
	e.Stage = audit.StageRequestReceived
	return log.Write(&e) == nil
}

// reply sends JSON.
func (in *incoming) reply(document any) {
	body, err := json.Marshal(document)
	if err != nil { // structs of strings, numbers and times always marshal
		answer.BadRequest("the answer cannot be encoded").Write(in.w, in.auditID)
		return
	}
	h := in.w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	h.Set(answer.AuditIDHeader, in.auditID)
	in.w.WriteHeader(http.StatusOK)
	_, _ = in.w.Write(body) // the client may have left
}
