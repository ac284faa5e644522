package auth

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

const canary = "c4nary-s3cret-value"

func TestLeasePrintsNothing(t *testing.T) {
	l := leaseOf(canary)
	holder := struct {
		Lease *Lease
		again *Lease
		value Lease
	}{l, l, *l}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x"} {
		for _, v := range []any{l, holder, &holder, *l} {
			if out := fmt.Sprintf(verb, v); strings.Contains(out, canary) {
				t.Errorf("%s of %T prints the credential: %s", verb, v, out)
			}
		}
	}
	asJSON, err := json.Marshal(holder)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(asJSON), canary) {
		t.Errorf("JSON prints the credential: %s", asJSON)
	}
	if got := l.Authorization().Reveal(); got != "Bearer "+canary {
		t.Errorf("Authorization() = %q", got)
	}
	var none *Lease
	if !none.Authorization().IsEmpty() || impersonated(none) != "" || none.String() != "lease(none)" {
		t.Error("a nil lease must be usable and empty")
	}
}

// leaseOf returns a lease as from a kubeconfig with that token.
func leaseOf(token string) *Lease {
	carried := header.New(header.Parts{Authorization: secret.New("Bearer " + token)})
	return &Lease{generation: 1, identity: source.Identify(token), header: func() *header.Credential { return carried }}
}
