package proxy

import (
	"context"
	"net/http"
	"net/url"
	"testing"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

func TestDeprecatedNamesWork(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(NewEndedError(CloseRevoked, "access is revoked"))
	if ended := flight.Ended(ctx); ended == nil || ended.Reason != "revoked" || ended.Error() != "access is revoked" {
		t.Errorf("the request has ended with %+v", ended)
	}
	want := Target{Verb: "watch", Version: "v1", Resource: "pods", IsResource: true}
	if got := ParseTarget(http.MethodGet, "/api/v1/pods", "watch=1"); got != want {
		t.Errorf("the target is %+v, want %+v", got, want)
	}
	u := NewUpstream(UpstreamOptions{Cluster: "prod", ID: "a", URL: &url.URL{Scheme: "https", Host: "api.example.org"}})
	defer u.Close()
	if got := HostPort(u.URL); u.ID != "a" || got != "api.example.org:443" {
		t.Errorf("upstream %q is at %s", u.ID, got)
	}
}
