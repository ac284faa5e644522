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

	// maxFile bounds a body that contains a configuration file, which may be up to 16 MiB.
	maxFile = 32 << 20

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
	mux.Handle("/control/v1/revoke", operation(c, http.MethodPost, ops.Order != nil, c.revoke))
	mux.Handle("/control/v1/unrevoke", operation(c, http.MethodPost, ops.Order != nil, c.unrevoke))
	mux.Handle("/control/v1/check-names", operation(c, http.MethodPost, ops.CheckOrder != nil, c.checkNames))
	mux.Handle("/control/v1/approve", operation(c, http.MethodPost, ops.Approve != nil, c.approve))
	mux.Handle("/control/v1/deny", operation(c, http.MethodPost, ops.Deny != nil, c.deny))
	mux.Handle("/control/v1/remove-host", operation(c, http.MethodPost, ops.RemoveHost != nil, c.removeHost(true)))
	mux.Handle("/control/v1/restore-host", operation(c, http.MethodPost, ops.RemoveHost != nil, c.removeHost(false)))
	mux.Handle("/control/v1/drain-host", operation(c, http.MethodPost, ops.DrainHost != nil, c.drainHost(true)))
	mux.Handle("/control/v1/undrain-host", operation(c, http.MethodPost, ops.DrainHost != nil, c.drainHost(false)))
	mux.Handle("/control/v1/log-level", operation(c, http.MethodPut, ops.LogLevel != nil, c.logLevel))
	c.mountSessions(mux)
}

// operation decodes a request, carries it out, logs it with the operator's user ID, and responds.
func operation[Request loggedRequest](
	c *Control, method string, implemented bool, do func(context.Context, Request) (result any, err error),
) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request Request
		if !checkSupported(w, r, method, implemented) || !decodeOrRefuse(w, r, &request) {
			return
		}
		limit := decisionTimeout
		if strings.HasSuffix(r.URL.Path, "/reload") {
			limit = reloadTimeout
		}
		extendDeadlines(w, limit+readTimeout)
		c.scrub(&request)
		o := operatedOf(r, request.fields())
		result, err := c.perform(c.withCall(r, o), limit, func(ctx context.Context) (any, error) { return do(ctx, request) })
		if err != nil {
			refused := request // a copy, because a timed-out operation may still be reading request
			scrub := scrubRefused(&refused)
			o.Fields = withLogin(r, refused.fields())
			o.Err = errors.New(scrub(err.Error()))
			if o.Err.Error() == err.Error() {
				o.Err = err
			}
			o.Code, _, _ = errorStatus(err)
			c.recordOutcome(r.Context(), o)
			fail(w, err, scrub)
			return
		}
		if loggedResponse, ok := result.(loggedResponse); ok {
			o.Fields = append(o.Fields, loggedResponse.outcome()...)
		}
		o.Code = http.StatusOK
		c.recordOutcome(r.Context(), o)
		body, err := json.Marshal(result)
		if err != nil { // impossible: structs of strings and numbers
			fail(w, fmt.Errorf("encode the response: %w", err), secret.Scrub)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(append(body, '\n')) // the operator may have disconnected
	})
}

// checkSupported responds with an error and returns false if the method is wrong, or if this process
// does not implement the operation.
func checkSupported(w http.ResponseWriter, r *http.Request, method string, implemented bool) bool {
	if r.Method != method {
		w.Header().Set("Allow", method)
		refuse(w, http.StatusMethodNotAllowed, metav1.StatusReasonMethodNotAllowed, "Method", "only "+method+" is served here")
		return false
	}
	if !implemented {
		refuse(w, http.StatusNotImplemented, "NotImplemented", "Operation",
			"this process does not support that: it was not started with kuberelay serve")
	}
	return implemented
}

// decodeOrRefuse decodes a request's body. If that fails, it responds with an error and returns false.
func decodeOrRefuse(w http.ResponseWriter, r *http.Request, into any) bool {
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

// fail responds with an operation's error, after scrub has removed secrets from it.
func fail(w http.ResponseWriter, err error, scrub func(string) string) {
	var more []string
	if invalid, ok := errors.AsType[*InvalidError](err); ok {
		for _, err := range message.SplitErrors(invalid.Err) {
			more = append(more, scrub(err.Error()))
		}
	}
	code, reason, cause := errorStatus(err)
	refuse(w, code, reason, cause, scrub(err.Error()), more...)
}

// errorStatus maps an operation's error to an HTTP status code, reason and cause.
func errorStatus(err error) (code int, reason metav1.StatusReason, cause string) {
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
	result := Reloaded{Changed: append([]string{}, changed...)}
	if last := c.options.Operations.LastChange; last != nil {
		result.Last = last()
	}
	return result, nil
}

func (c *Control) compare(_ context.Context, r compareRequest) (any, error) {
	preview, err := c.options.Operations.Compare(r.File)
	if err != nil {
		return nil, &InvalidError{err}
	}
	return compareResponse{Changed: append([]string{}, preview.Lines()...), Preview: &preview}, nil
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
		return drainResponse{r.Cluster, r.Upstream, on, effect}, nil
	}
}

func (c *Control) logLevel(ctx context.Context, r levelRequest) (any, error) {
	// Logged first: the new level might suppress this line.
	c.options.Log.Info("operator sets the log level", zap.String("level", r.Level), uidField(ctx))
	return r, c.options.Operations.LogLevel(r.Level)
}
