package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// SessionRequest is a request about exec sessions and their recordings. The package's documentation
// lists the responses.
type SessionRequest struct {
	Action string `json:"-"` // list, search, play, export, verify or end

	// ID is the Audit-Id of an exec session, or a prefix of it. All but list, search and verify require
	// it.
	ID     string `json:"id,omitempty"`
	Reason string `json:"reason,omitempty"` // required for end; shown to the client

	// Filters for list and search. Zero values match everything.
	Client    string    `json:"client,omitempty"`
	Person    string    `json:"person,omitempty"`
	Cluster   string    `json:"cluster,omitempty"`
	Namespace string    `json:"namespace,omitempty"`
	Pod       string    `json:"pod,omitempty"`
	Since     time.Time `json:"since,omitzero"`
	Until     time.Time `json:"until,omitzero"`
	Running   bool      `json:"running,omitempty"`
	Limit     int       `json:"limit,omitempty"` // include only this many of the latest sessions

	// AuditLog provides the audit events, one per line, that verify checks the recordings against. May be nil.
	AuditLog io.Reader `json:"-"`

	// Users identifies the operator, as in [RevokeOrder]. The server sets it.
	Users []uint32 `json:"-"`
}

// SessionAnswer is the response to a [SessionRequest].
type SessionAnswer struct {
	Body   io.ReadCloser // a recording as it is stored, many for search, or else JSON
	Size   int64         // how many bytes of Body are sent; below 0: all
	Fields []zap.Field   // the outcome, for the log and the audit event
}

const (
	sessionsPath = "/control/v1/sessions/"

	// verifyTimeout is how long it may take to read all recordings.
	verifyTimeout = 12 * time.Hour

	// maxSessionReads bounds concurrent requests that read recordings. These have no time limit, and
	// must not use up the connections that a revocation needs.
	maxSessionReads = 16
)

// mountSessions adds a route for each action.
func (c *Control) mountSessions(mux *http.ServeMux) {
	reads := make(chan struct{}, maxSessionReads)
	for _, action := range []string{"list", "search", "play", "export", "verify", "end"} {
		mux.HandleFunc(sessionsPath+action, func(w http.ResponseWriter, r *http.Request) {
			if !checkSupported(w, r, http.MethodPost, c.options.Operations.Sessions != nil) {
				return
			}
			if action != "end" {
				select {
				case reads <- struct{}{}:
					defer func() { <-reads }()
				default:
					refuse(w, http.StatusTooManyRequests, metav1.StatusReasonTooManyRequests, "Operation",
						fmt.Sprintf("%d commands are reading recordings already: end one of them, or try again later",
							maxSessionReads))
					return
				}
			}
			request := SessionRequest{Action: action}
			if action == "verify" && r.ContentLength != 0 {
				request.AuditLog = r.Body
			} else if !decodeOrRefuse(w, r, &request) {
				return
			}
			c.sessions(w, r, request)
		})
	}
}

// sessions serves a [SessionRequest]. It reveals nothing until the request is in the audit log. Ending
// an exec session works even without the audit log, because it only removes access.
func (c *Control) sessions(w http.ResponseWriter, r *http.Request, request SessionRequest) {
	limit := decisionTimeout
	if request.Action == "verify" || request.Action == "search" {
		limit = verifyTimeout
	}
	extendDeadlines(w, limit+readTimeout)
	typed := []*string{
		&request.ID, &request.Reason, &request.Client, &request.Person, &request.Cluster, &request.Namespace, &request.Pod,
	}
	for _, text := range typed {
		*text = c.options.Scrub(*text)
	}
	if !isID(request.ID) {
		request.ID = secret.ScrubTyped(request.ID, request.ID)
	}
	o := operatedOf(r, request.fields())
	request.Users = usersOf(r)
	intended := o
	result, err := c.perform(r.Context(), limit, func(ctx context.Context) (any, error) {
		return c.querySessions(ctx, request, intended)
	})
	if err != nil {
		o.Err = err
		o.Code, _, _ = errorStatus(err)
		c.recordOutcome(r.Context(), o)
		fail(w, err, secret.Scrub)
		return
	}
	answer := result.(SessionAnswer)
	defer answer.Body.Close()
	o.Fields = append(o.Fields, answer.Fields...)
	o.Code = http.StatusOK
	c.recordOutcome(r.Context(), o)

	w.Header().Set("Content-Type", "application/json")
	if request.Action == "play" || request.Action == "export" || request.Action == "search" {
		w.Header().Set("Content-Type", "application/octet-stream")
	}
	body := io.Reader(answer.Body)
	if answer.Size >= 0 {
		w.Header().Set("Content-Length", strconv.FormatInt(answer.Size, 10))
		body = io.LimitReader(body, answer.Size)
	}
	// Clear the deadlines: a player reads at the recording's pace, and a pager may stop reading. This
	// fails only on a closed connection.
	rc := http.NewResponseController(w)
	_ = rc.SetReadDeadline(time.Time{})
	_ = rc.SetWriteDeadline(time.Time{})
	_, _ = io.Copy(w, body) // on an error, the client sees a truncated response
}

func (c *Control) querySessions(ctx context.Context, request SessionRequest, o Operated) (SessionAnswer, error) {
	if err := request.check(); err != nil {
		return SessionAnswer{}, err
	}
	answer, err := c.options.Operations.Sessions(ctx, request)
	if err != nil || request.Action == "end" || c.options.Intended == nil {
		return answer, err
	}
	o.Fields = slices.Concat(o.Fields, answer.Fields)
	if err := c.options.Intended(o); err != nil {
		_ = answer.Body.Close()
		return SessionAnswer{}, &unrecordedError{"recordings are shown only with an audit event", err}
	}
	return answer, nil
}

// isID reports whether a text could be the beginning of a UUID.
func isID(text string) bool { return len(text) <= 36 && strings.Trim(text, "0123456789abcdef-") == "" }

func (r SessionRequest) check() error {
	switch {
	case r.ID == "" && r.Action != "list" && r.Action != "search" && r.Action != "verify":
		return invalid("id is required: the ID that kuberelay sessions list shows")
	case !isID(r.ID):
		return invalid("%.60q is not the ID of a session, or a prefix of one: kuberelay sessions list shows them", r.ID)
	case r.Limit < 0:
		return invalid("limit %d: want 0 or more", r.Limit)
	case r.Action == "end" && strings.TrimSpace(r.Reason) == "":
		return invalid("reason is required: the client reads it")
	}
	if err := message.CheckReason(r.Reason); err != nil {
		return invalid("%v", err)
	}
	return nil
}

// fields returns a log field for each key in the request's JSON, which omits unset values.
func (r SessionRequest) fields() (fields []zap.Field) {
	var set map[string]any
	encoded, _ := json.Marshal(r) // it was decoded from JSON
	_ = json.Unmarshal(encoded, &set)
	for key, value := range set {
		fields = append(fields, zap.String(key, fmt.Sprintf("%.*s", message.MaxReason, fmt.Sprint(value))))
	}
	slices.SortFunc(fields, func(a, b zap.Field) int { return strings.Compare(a.Key, b.Key) })
	return fields
}

// Sessions queries exec sessions and their recordings. The caller closes the response body, and may
// read it as slowly as it likes.
func (c *Client) Sessions(ctx context.Context, request SessionRequest) (io.ReadCloser, error) {
	body := request.AuditLog
	contentType := "application/jsonl"
	timeout := verifyTimeout + responseTimeout
	if request.Action != "verify" {
		encoded, err := json.Marshal(request)
		if err != nil {
			return nil, fmt.Errorf("encode the request: %w", err)
		}
		body = strings.NewReader(string(encoded))
		contentType = "application/json"
		timeout = responseTimeout
	}
	if request.Action == "search" { // it reads the whole index first
		timeout = verifyTimeout + responseTimeout
	}
	transport := c.http.Transport.(*http.Transport).Clone()
	transport.ResponseHeaderTimeout = timeout
	transport.DisableKeepAlives = true
	response, err := c.send(ctx, newHTTPClient(transport), http.MethodPost, sessionsPath+request.Action, contentType, body)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return responseBody{response.Body, c.where}, nil
	}
	defer response.Body.Close()
	read, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
	return nil, cmp.Or(err, c.refused(response.StatusCode, read))
}

// responseBody is a response body whose read errors name the server.
type responseBody struct {
	io.ReadCloser
	where string
}

func (b responseBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("%s: the response was cut short, as happens when kuberelay stops: %w", b.where, err)
	}
	return n, err
}
