package hosts

import "testing"

func TestNeedsServerPath(t *testing.T) {
	for _, tc := range []struct {
		server, request string
		want            bool
	}{
		{"/clusters/stage", "/api/v1/pods", true},
		{"/clusters/stage/", "/version", true},
		{"/clusters/stage", "/clusters%2Fprod/api", true},
		{"/clusters/stage", "/clusters/stage/api", false},
		{"/clusters/stage", "/clusters/prod/api", false},
		{"/clusters/root:org", "/services/apiexport", false},
		{"/k8s/clusters/c-1", "/api", false},
		{"/clusters/c-1/k8s", "/api", false},
		{"/clusters/", "/api", false},
		{"", "/api", false},
	} {
		if got := NeedsServerPath(tc.server, tc.request); got != tc.want {
			t.Errorf("NeedsServerPath(%q, %q) = %v", tc.server, tc.request, got)
		}
	}
}
