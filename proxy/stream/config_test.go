package stream

import "testing"

func TestSharingAppliesByTheKindOfListener(t *testing.T) {
	for s, want := range map[Sharing][2]bool{"": {true, false}, ShareAuto: {true, false}, ShareOn: {true, true}, ShareOff: {}} {
		if got := [2]bool{s.Applies(true), s.Applies(false)}; got != want {
			t.Errorf("%q on a single and a shared listener: %v, want %v", s, got, want)
		}
	}
}

func TestValidate(t *testing.T) {
	for c, valid := range map[Config]bool{
		DefaultConfig():                true,
		{Share: ShareAuto}:             true,
		{Resume: true, Share: ShareOn}: true,
		{Share: ShareOn}:               false,
		{Resume: true, Share: "yes"}:   false,
	} {
		if err := c.Validate(); (err == nil) != valid {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
