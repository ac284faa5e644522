package cause

import "testing"

func TestARefusalIsTheUpstreamsFaultIfAnotherWorks(t *testing.T) {
	for name, c := range map[string]struct {
		cause, other, want Cause
	}{
		"another upstream works":        {Unauthorized, None, UnauthorizedHere},
		"all upstreams refuse":          {Unauthorized, Unauthorized, Unauthorized},
		"the other upstream has failed": {Unauthorized, EgressProxy, Unauthorized},
		"the cause is no refusal":       {EgressProxy, None, EgressProxy},
	} {
		if got := c.cause.Among([]Cause{c.cause, c.other}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTheMainCauseIsTheFirstFromAResponse(t *testing.T) {
	for name, c := range map[string]struct {
		causes []Cause
		want   Cause
	}{
		"there is no upstream":   {nil, None},
		"none has responded":     {[]Cause{EgressProxy, AwaitsPrimary}, EgressProxy},
		"the last has responded": {[]Cause{AwaitsPrimary, EgressProxy, Unauthorized}, Unauthorized},
	} {
		if got := Main(c.causes); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
