package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const (
	// maxBody bounds the body of an operator's request.
	maxBody = 64 << 10

	// maxFile bounds it if it has a configuration file, which may have 16 MiB.
	maxFile = 32 << 20

	// maxReason bounds an operator's reason, in bytes; it goes to logs and
	// audit events.
	maxReason = 256

	// reloadTimeout is how long a reload may take: it reads files, and may run
	// exec plugins.
	reloadTimeout = time.Minute
)

// mount adds the operations to mux.
func (c *Control) mount(mux *http.ServeMux) {
	ops := c.options.Operations
	mux.Handle("/control/v1/reload", operation(c, http.MethodPost, ops.Reload != nil, c.reload))
	mux.Handle("/control/v1/compare", operation(c, http.MethodPost, ops.Compare != nil, c.compare))
	mux.Handle("/control/v1/drain", operation(c, http.MethodPost, ops.Drain != nil, c.drain(true)))
	mux.Handle("/control/v1/undrain", operation(c, http.MethodPost, ops.Drain != nil, c.drain(false)))
	mux.Handle("/control/v1/revoke", operation(c, http.MethodPost, ops.Revoke != nil || ops.Order != nil, c.revoke))
	mux.Handle("/control/v1/unrevoke", operation(c, http.MethodPost, ops.Unrevoke != nil || ops.Order != nil, c.unrevoke))
	mux.Handle("/control/v1/approve", operation(c, http.MethodPost, ops.Approve != nil, c.approve))
	mux.Handle("/control/v1/deny", operation(c, http.MethodPost, ops.Deny != nil, c.deny))
	mux.Handle("/control/v1/remove-host", operation(c, http.MethodPost, ops.RemoveHost != nil, c.removeHost(true)))
	mux.Handle("/control/v1/restore-host", operation(c, http.MethodPost, ops.RemoveHost != nil, c.removeHost(false)))
	mux.Handle("/control/v1/drain-host", operation(c, http.MethodPost, ops.DrainHost != nil, c.drainHost(true)))
	mux.Handle("/control/v1/undrain-host", operation(c, http.MethodPost, ops.DrainHost != nil, c.drainHost(false)))
	mux.Handle("/control/v1/log-level", operation(c, http.MethodPut, ops.LogLevel != nil, c.logLevel))
	c.mountSessions(mux)
}

// operation decodes a request, carries it out, logs it with the operator's user
// ID, and answers.
func operation[Request loggedRequest](c *Control, method string, able bool, do func(context.Context, Request) (answer any, err error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request Request
		if !supported(w, r, method, able) || !decoded(w, r, &request) {
			return
		}
		limit := decisionTimeout
		if strings.HasSuffix(r.URL.Path, "/reload") {
			limit = reloadTimeout
		}
		extend(w, limit+readTimeout)
		c.scrub(&request)
		o := operatedOf(r, request.fields())
		answer, err := c.perform(c.withCall(r, o), limit, func(ctx context.Context) (any, error) { return do(ctx, request) })
		if err != nil {
			refused := request // the operation may still be reading its own
			scrub := scrubRefused(&refused)
			o.Fields, o.Err = withLogin(r, refused.fields()), errors.New(scrub(err.Error()))
			if o.Err.Error() == err.Error() {
				o.Err = err
			}
			o.Code, _, _ = meaning(err)
			c.record(r.Context(), o)
			fail(w, err, scrub)
			return
		}
		if loggedResponse, ok := answer.(loggedResponse); ok {
			o.Fields = append(o.Fields, loggedResponse.outcome()...)
		}
		o.Code = http.StatusOK
		c.record(r.Context(), o)
		body, err := json.Marshal(answer)
		if err != nil { // impossible: structs of strings and numbers
			fail(w, fmt.Errorf("encode the answer: %w", err), secret.Scrub)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(append(body, '\n')) // the operator may have disconnected
	})
}

// supported refuses another method, and an operation that this process is not able to do.
func supported(w http.ResponseWriter, r *http.Request, method string, able bool) bool {
	if r.Method != method {
		w.Header().Set("Allow", method)
		refuse(w, http.StatusMethodNotAllowed, metav1.StatusReasonMethodNotAllowed, "Method", "only "+method+" is served here")
		return false
	}
	if !able {
		refuse(w, http.StatusNotImplemented, "NotImplemented", "Operation", "this process does not support that: it was not started with kuberelay serve")
	}
	return able
}

// decoded reads the body of a request, or refuses the request.
func decoded(w http.ResponseWriter, r *http.Request, into any) bool {
	code, err := decode(w, r, into)
	if err != nil {
		reason := metav1.StatusReasonBadRequest
		if code == http.StatusRequestEntityTooLarge {
			reason = metav1.StatusReasonRequestEntityTooLarge
		}
		refuse(w, code, reason, "Body", secret.Scrub(err.Error()))
	}
	return err == nil
}

// decode reads a body strictly. An empty body counts as an empty object.
func decode(w http.ResponseWriter, r *http.Request, into any) (code int, err error) {
	limit := int64(maxBody)
	if _, file := into.(*compareRequest); file {
		limit = maxFile
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return http.StatusRequestEntityTooLarge, fmt.Errorf("the body is larger than %d bytes", limit)
	}
	if err != nil {
		return http.StatusBadRequest, fmt.Errorf("read the body: %w", err)
	}
	if len(bytes.TrimSpace(body)) == 0 {
		return 0, nil
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return http.StatusBadRequest, fmt.Errorf("the body is invalid: %w", err)
	}
	if _, err := d.Token(); err != io.EOF {
		return http.StatusBadRequest, errors.New("the body is more than one JSON object")
	}
	return 0, nil
}

// fail answers with an operation's error, as far as scrub leaves it.
func fail(w http.ResponseWriter, err error, scrub func(string) string) {
	var more []string
	if invalid, ok := errors.AsType[*InvalidError](err); ok {
		for _, err := range message.SplitErrors(invalid.Err) {
			more = append(more, scrub(err.Error()))
		}
	}
	code, reason, cause := meaning(err)
	refuse(w, code, reason, cause, scrub(err.Error()), more...)
}

// meaning returns how to answer an operation's error.
func meaning(err error) (code int, reason metav1.StatusReason, cause string) {
	switch {
	case errors.As(err, new(*timeoutError)):
		return http.StatusGatewayTimeout, metav1.StatusReasonTimeout, "Operation"
	case errors.As(err, new(*unrecordedError)):
		return http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, "Audit"
	case errors.As(err, new(*NotFoundError)):
		return http.StatusNotFound, metav1.StatusReasonNotFound, "Name"
	case errors.As(err, new(*InvalidError)):
		return http.StatusUnprocessableEntity, metav1.StatusReasonInvalid, "Invalid"
	}
	return http.StatusInternalServerError, metav1.StatusReasonInternalError, "Operation"
}

func invalid(format string, args ...any) error { return &InvalidError{fmt.Errorf(format, args...)} }

func (c *Control) reload(ctx context.Context, r reloadRequest) (any, error) {
	changed, err := c.options.Operations.Reload(ctx, r.Force)
	if err != nil {
		return nil, &InvalidError{err}
	}
	answer := reloadAnswer{Changed: append([]string{}, changed...)}
	if last := c.options.Operations.LastChange; last != nil {
		answer.Last = last()
	}
	return answer, nil
}

func (c *Control) compare(_ context.Context, r compareRequest) (any, error) {
	changes, err := c.options.Operations.Compare(r.File)
	if err != nil {
		return nil, &InvalidError{err}
	}
	return reloadAnswer{Changed: append([]string{}, changes...)}, nil
}

func (c *Control) drain(on bool) func(context.Context, drainRequest) (any, error) {
	return func(_ context.Context, r drainRequest) (any, error) {
		if r.Cluster == "" || r.Upstream == "" {
			return nil, invalid("cluster and upstream are required")
		}
		effect, err := c.options.Operations.Drain(r.Cluster, r.Upstream, on)
		if err != nil {
			return nil, err
		}
		return drainAnswer{r.Cluster, r.Upstream, on, effect}, nil
	}
}

func (c *Control) logLevel(ctx context.Context, r levelRequest) (any, error) {
	// Logged first: the new level might suppress this line.
	c.options.Log.Info("operator sets the log level", zap.String("level", r.Level), by(ctx))
	return r, c.options.Operations.LogLevel(r.Level)
}
