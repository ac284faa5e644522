package identify

import "testing"

func TestACleanedSerialNumberKeepsItsLastDigit(t *testing.T) {
	for typed, want := range map[string]string{
		"certificate:00:1F":      "certificate:1f",
		"certificate:00":         "certificate:0",
		"certificate:0@9c41d2e0": "certificate:0@9c41d2e0",
		"certificate:":           "certificate:",
	} {
		if got := CleanName(typed); got != want {
			t.Errorf("CleanName(%q) = %q, want %q", typed, got, want)
		}
	}
}
