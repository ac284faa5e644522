package forward

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/proxy/target"
)

// HTTP/2 has no Connection header by which an API server's own response could be recognised.
func TestAShutdownIsRecognisedOverHTTP2UnlessAPodMayHaveAnswered(t *testing.T) {
	for subresource, want := range map[string]outcome{"log": outcomeShuttingDown, "proxy": outcomeThrottled} {
		resp := &http.Response{
			StatusCode: http.StatusTooManyRequests, ProtoMajor: 2, ContentLength: -1,
			Body: io.NopCloser(strings.NewReader("The apiserver is shutting down, please try again later.")),
		}
		if got := classifyStatus(target.Target{IsResource: true, Verb: "get", Subresource: subresource}, false,
			resp); got != want {
			t.Errorf("%s: %+v, want %+v", subresource, got, want)
		}
	}
}
