package accesscontrol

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
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// This file has the helpers that kuberelay's own endpoints share.

// maxGrantRequest is the maximum body size of an access request. It leaves room for escapes in the
// reason.
const maxGrantRequest = 4 << 10

// admit authenticates the client of a GET or a POST, and counts the request as in flight. The caller
// has to call Limiter.Done afterwards. usage is the error message for any other method.
func (in *incoming) admit(usage string) (*Client, bool) {
	if in.r.Method != http.MethodPost && in.r.Method != http.MethodGet {
		in.w.Header().Set("Allow", "GET, POST")
		in.deny(admin.DeniedMethod, localreply.Status{
			Code: http.StatusMethodNotAllowed, Reason: metav1.StatusReasonMethodNotAllowed, Cause: "Method", Message: usage,
		})
		return nil, false
	}
	client, ok := in.identify(in.accepted())
	if !ok {
		return nil, false
	}
	if err := client.Limiter.Admit(limit.Short); err != nil {
		in.deny(admin.DeniedLimit, localreply.Limit(err))
		return nil, false
	}
	return client, true
}

// auditAndReply writes the audit event of a request that has taken effect, and sends the response.
func (in *incoming) auditAndReply(state any, annotations ...audit.Annotation) {
	in.annotations = append(in.annotations, annotations...)
	e := in.event(localreply.Status{Code: http.StatusOK})
	// The log reports errors; a request that grants permissions has already been audited.
	_ = in.listener.Shared.Access.Load().Audit.Write(&e)
	in.reply(state)
}

// grantRequestTimeout is how long a client may take to send the body of an access request.
const grantRequestTimeout = 5 * time.Second

// decodeBody decodes the body of an access request or an approval. typed points to the fields that a
// person has typed, from which decodeBody removes any secrets.
func (in *incoming) decodeBody(into any, typed ...*string) *localreply.Status {
	// The deadline is cleared at the end of the body.
	_ = http.NewResponseController(in.w).SetReadDeadline(time.Now().Add(grantRequestTimeout))
	d := json.NewDecoder(http.MaxBytesReader(in.w, in.r.Body, maxGrantRequest))
	d.DisallowUnknownFields()
	err := d.Decode(into)
	if err == nil {
		for _, text := range typed {
			*text = in.access.Directory.Scrub(*text)
		}
		return nil
	}
	a := localreply.BadRequest("the request is invalid: " + in.access.Directory.Scrub(err.Error()))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		a.Code = http.StatusRequestEntityTooLarge
		a.Reason = metav1.StatusReasonRequestEntityTooLarge
		a.Message = fmt.Sprintf("the request is larger than %d bytes: shorten the reason", maxGrantRequest)
	}
	return &a
}

// auditBeforeEffect writes the audit event of a request that is about to take effect, as
// [shared.auditReceived] does. It returns false if the event could not be written, and the request
// must then have no effect.
func (in *incoming) auditBeforeEffect() bool {
	log := in.listener.Shared.Access.Load().Audit
	if !log.Blocks() {
		return true
	}
	e := in.event(localreply.Status{})
	e.Stage = audit.StageRequestReceived
	return log.Write(&e) == nil
}

// reply sends a document as JSON with the status 200.
func (in *incoming) reply(document any) {
	body, err := json.Marshal(document)
	if err != nil { // structs of strings, numbers and times always marshal
		localreply.BadRequest("the response cannot be encoded").Write(in.w, in.auditID)
		return
	}
	h := in.w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	h.Set(localreply.AuditIDHeader, in.auditID)
	in.w.WriteHeader(http.StatusOK)
	_, _ = in.w.Write(body) // the client may have left
}
