package usecmd

import (
	"testing"

	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

func TestWhyARequestNoLongerWaits(t *testing.T) {
	for want, state := range map[string]accesscontrol.GrantState{
		"request a was replaced by request b": {Request: "b"},
		"request a was refused":               {Denied: "a"},
		"request a was refused: no":           {Denied: "a", DeniedReason: "no"},
		"request a was refused, withdrawn or not approved in time: ask an operator for the reason": {Denied: "b", DeniedReason: "no"},
	} {
		if got := requestGoneError("a", state).Error(); got != want {
			t.Errorf("%+v: %q, want %q", state, got, want)
		}
	}
}
