package apigroups

import "testing"

func TestUsualPlural(t *testing.T) {
	for name, want := range map[string]string{
		"secret": "secrets", "ingress": "ingresses", "networkpolicy": "networkpolicies", "secrets": "", "deployment": "",
	} {
		if got := UsualPlural([]string{"", "networking.k8s.io", "example.org"}, name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
