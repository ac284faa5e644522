package flight

import (
	"testing"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestRefuseIfEndsOnlyMatchingRequestsThatAreRefused(t *testing.T) {
	var r Registry[string]
	open := func(listener, path string) *flown {
		f := fly(&r, &upstream.Upstream{ID: "u"}, false)
		f.Listener = listener
		f.Path = path
		return f
	}
	refused := open("a", "/secrets")
	allowed := open("a", "/pods")
	elsewhere := open("b", "/secrets")
	open("a", "/secrets").Idle()
	why := &EndedError{Reason: CloseReload, Message: "rejected"}
	r.RefuseIf(Anonymous("a"), why, func(request *Request[string]) bool {
		return r.Len() > 0 && request.Path == "/secrets" // Len would block under the registry's lock
	})
	if refused.cause() != why || allowed.cause() != nil || elsewhere.cause() != nil {
		t.Errorf("ended with %v, %v and %v, want only the first to end", refused.cause(), allowed.cause(), elsewhere.cause())
	}
}
