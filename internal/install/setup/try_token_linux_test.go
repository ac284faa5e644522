//go:build slow

package setup

import (
	"net/http"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

var gatewayRefusal = fakeapi.Text(403, `{"Message":"system:unauthenticated may not use this cluster"}`)

func TestInitWarnsIfAGatewayForbidsTheNewToken(t *testing.T) {
	for name, c := range map[string]struct {
		response http.Handler
		warns    bool
	}{
		"a gateway's JSON": {gatewayRefusal, true},
		"a gateway's HTML": {fakeapi.Text(403, "<html>"), true},
		"an API server":    {fakeapi.Status(403, "Forbidden", "no role", 0), false},
	} {
		h := newHost(t)
		h.api.Handle("GET /api", c.response)
		if r := must(h.run(t)); mentions(r.Warnings, "refuses the new token (403)") != c.warns {
			t.Errorf("%s: %q", name, r.Warnings)
		}
	}
}

func TestRenewKeepsTheOnlyTokenThatAGatewayAccepts(t *testing.T) {
	for _, acceptsOld := range []bool{true, false} {
		h := newHost(t)
		old := h.issues(Lifetime)
		r := must(h.run(t))
		next := h.issues(2 * Lifetime)
		h.api.Handle("GET /api", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !acceptsOld || r.Header.Get("Authorization") != "Bearer "+old {
				gatewayRefusal.ServeHTTP(w, r)
			}
		}))
		renewed, err := Renew(t.Context(), RenewOptions{Config: r.Config, Admin: clientcmd.NewDefaultClientConfig(*h.admin, nil)})
		want := next // the gateway may forbid that path for everybody
		if acceptsOld {
			want = old
			wantText(t, err, "nothing was renewed", "a gateway refuses the token (403)")
		} else {
			wantText(t, renewed.Warnings, "refuses the new token (403)")
		}
		if string(filestate.Content(r.Token)) != want {
			t.Errorf("the gateway accepts the old token: %t, but the file has the wrong one; %v", acceptsOld, err)
		}
	}
}

func TestAGatewayThatRefusesBothTokensIsNoReasonForAShorterOne(t *testing.T) {
	h := newHost(t)
	old := h.issues(3 * Lifetime)
	r := must(h.run(t))
	h.issues(Lifetime)
	h.api.Handle("GET /api", gatewayRefusal)
	must(Renew(t.Context(), RenewOptions{Config: r.Config, Admin: clientcmd.NewDefaultClientConfig(*h.admin, nil)}))
	if string(filestate.Content(r.Token)) != old {
		t.Error("the longer token is replaced")
	}
}
