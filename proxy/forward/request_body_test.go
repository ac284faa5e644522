package forward

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// A revocation ends a read with a deadline, which the deadline for the body replaces.
func TestARequestThatHasEndedDoesNotWaitForItsBody(t *testing.T) {
	ctx, end := context.WithCancelCause(t.Context())
	end(&flight.EndedError{Reason: flight.CloseRemoved})
	body := strings.NewReader("late")
	x := &Request{Writer: httptest.NewRecorder(), HTTP: httptest.NewRequestWithContext(ctx, http.MethodPost, "/api", body)}
	if x.readBody() == nil || body.Len() == 0 {
		t.Error("the body was read")
	}
}
