package pin

import (
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// A cluster that restarts on another port may rewrite the kubeconfig before its API server has
// loaded the roles, or the keys of an OIDC issuer.
func TestAStartingServerIsAskedAgain(t *testing.T) {
	for name, refusal := range map[string]http.Handler{"403": forbidden, "401": fakeapi.Unauthorized()} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			moved := answering(r.name(r.server("home", r.home.CA), "old"), refusal)
			if _, err := r.Load(t.Context()); err == nil {
				t.Fatal("the file is used")
			}
			moved.Handle("GET *")
			r.identityCheck.next = time.Time{}
			if _, err := r.Load(t.Context()); err != nil {
				t.Errorf("once the server has started: %v", err)
			}
		})
	}
}

func TestAServerThatKeepsRefusingIsLeftAlone(t *testing.T) {
	r := newRig(t)
	other := answering(r.name(r.server("other", r.home.CA), "new"), forbidden)
	for range 10 {
		if _, err := r.Load(t.Context()); err == nil {
			t.Fatal("the file is used")
		}
		r.identityCheck.next = time.Time{}
	}
	if n := len(other.Requests()); n != 5 {
		t.Errorf("%d requests, want 5", n)
	}
}
