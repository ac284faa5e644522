package passthrough

import (
	"slices"
	"testing"
)

func TestANodeWithItsOwnCertificateIsNotPreferred(t *testing.T) {
	members := []Member{{ID: "a", Verified: "a:443"}, {ID: "b", Names: []string{"b:443"}, Verified: "a:443", NodeCertificate: true}}
	for target, want := range map[string]string{"": "a", "a:443": "a", "b:443": "b"} {
		if got := certifiedFor(members, target); !slices.Equal(got, []string{want}) {
			t.Errorf("target %q: %v, want %s", target, got, want)
		}
	}
}
