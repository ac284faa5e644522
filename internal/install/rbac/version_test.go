package rbac

import "testing"

func TestConstrainedImpersonationBeginsWith136(t *testing.T) {
	for answer, want := range map[string][2]bool{ // constrained, an error
		`{"major":"1","minor":"35"}`: {}, `{"major":"1","minor":"36+"}`: {true}, `{"major":"1"}`: {false, true}, "<html>": {false, true},
		`{"major":"1","minor":"36","emulationMajor":"1","emulationMinor":"35"}`: {}, `{"gitVersion":"v1.36.1+k3s1"}`: {true},
	} {
		if got, err := Constrained(200, []byte(answer)); got != want[0] || (err != nil) != want[1] {
			t.Errorf("%s: %v, %v", answer, got, err)
		}
	}
}
