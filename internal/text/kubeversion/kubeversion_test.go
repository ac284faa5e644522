package kubeversion

import "testing"

func TestTheServedVersionCounts(t *testing.T) {
	for answer, want := range map[string]bool{
		`{"gitVersion":"v1.36.1+k3s1"}`:                                       true,
		`{"major":"1","minor":"36+"}`:                                         true,
		`{"major":"2","minor":"0"}`:                                           true,
		`{"gitVersion":"v1.36.1","emulationMajor":"1","emulationMinor":"35"}`: false,
		`{"gitVersion":"v1.36.1\n"}`:                                          false,
		"<html>":                                                              false,
	} {
		if v := Parse([]byte(answer)); v.AtLeast(1, 36) != want {
			t.Errorf("%s: got %+v", answer, v)
		}
	}
}
