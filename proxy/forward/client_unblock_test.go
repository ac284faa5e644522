package forward

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// pipeWriter is a response writer without a buffer: whatever sends bytes blocks until the client reads.
type pipeWriter struct{ net.Conn }

func (pipeWriter) Header() http.Header { return http.Header{} }

func (w pipeWriter) WriteHeader(code int) {
	if code < http.StatusOK {
		_ = w.FlushError()
	}
}

func (w pipeWriter) FlushError() error {
	_, err := io.WriteString(w, "buffered")
	return err
}

func (w pipeWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) { return w.Conn, nil, w.FlushError() }

var errTestRevoked = &flight.EndedError{Reason: flight.CloseRevoked, Message: "revoked"}

// revocable returns a request, its client's end of the connection, and a function that ends the request.
func revocable(t *testing.T) (r *Request, client net.Conn, revoke func()) {
	client, server := net.Pipe()
	ctx, cancel := context.WithCancelCause(t.Context())
	r = &Request{Listener: new(Listener), Writer: pipeWriter{server}, HTTP: httptest.NewRequestWithContext(ctx, http.MethodPut, "/", strings.NewReader("{}"))}
	t.Cleanup(r.UnblockOnEnd())
	return r, client, func() { cancel(errTestRevoked) }
}

func TestABusyHostStillSaysWhyARequestEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, client, revoke := revocable(t)
		revoke()
		time.AfterFunc(5*time.Second, func() {
			r.Fail(*FailureEnded(errTestRevoked))
			r.Writer.(pipeWriter).Close()
		})
		if got, _ := io.ReadAll(client); !strings.Contains(string(got), "revoked") {
			t.Errorf("the client got %q, want the reason", got)
		}
	})
}

func TestAClientThatDoesNotReadCannotHoldAnEndedRequest(t *testing.T) {
	for name, write := range map[string]func(*Request){
		"Write":   func(r *Request) { _ = r.Write([]byte("event")) },
		"Flush":   func(r *Request) { _ = r.Flush() },
		"Fail":    func(r *Request) { r.Fail(*FailureEnded(errTestRevoked)) },
		"Abort":   (*Request).Abort,
		"HangUp":  (*Request).HangUp,
		"interim": func(r *Request) { r.interim(http.StatusEarlyHints, nil) },
	} {
		for _, endsAfter := range []time.Duration{0, time.Minute} { // before the write, and during it
			synctest.Test(t, func(t *testing.T) {
				r, _, revoke := revocable(t)
				began := time.Now()
				time.AfterFunc(endsAfter, revoke)
				synctest.Wait()
				write(r)
				write(r) // gets no time of its own
				if took, want := time.Since(began), endsAfter+closeTimeout; took != want {
					t.Errorf("%s returned after %v, want %v", name, took, want)
				}
			})
		}
	}
}

func TestAnUnread100ContinueCannotHoldAnEndedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, revoke := revocable(t)
		began := time.Now()
		revoke()
		r.Writer.WriteHeader(http.StatusContinue)
		if took := time.Since(began); took != continueTimeout {
			t.Errorf("the write returned after %v, want %v", took, continueTimeout)
		}
	})
}
