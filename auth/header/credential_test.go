package header

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

func TestCredential(t *testing.T) {
	as, err := NewAs(User{User: "alice", UID: "7", Groups: []string{"dev"}, Extra: map[string][]string{"Scopes/x": {"a"}}})
	if err != nil {
		t.Fatal(err)
	}
	c := New(Parts{Authorization: secret.New("Bearer canary"), As: as})
	if got := c.Authorization().Reveal(); got != "Bearer canary" {
		t.Errorf("Authorization is %q", got)
	}
	if got := c.As(); got.User() != "alice" || got.UID() != "7" || len(got.Groups()) != 1 || len(got.Extra()["scopes/x"]) != 1 || !got.Equal(as) {
		t.Errorf("as %+v", got)
	}
	if out := fmt.Sprintf("%v %+v %#v %s %d", c, c, c, c, c); strings.Contains(out, "canary") || strings.Contains(out, "alice") {
		t.Errorf("prints %s", out)
	}
	if none := New(Parts{}); !none.Authorization().IsEmpty() || none.As() != nil || none.As().User() != "" {
		t.Errorf("an empty credential has %v as %v", none.Authorization().Reveal(), none.As())
	}
}

func TestConfidential(t *testing.T) {
	token := secret.New("Bearer t")
	for _, c := range []struct {
		parts Parts
		want  bool
	}{
		{Parts{}, false},
		{Parts{Authorization: token}, true},
		{Parts{Authorization: token, PlainHTTP: true}, false},
		{Parts{Authorization: token, PlainHTTP: true, Certificate: true}, true},
	} {
		if got := New(c.parts).Confidential(); got != c.want {
			t.Errorf("%+v: %t, want %t", c.parts, got, c.want)
		}
	}
}
