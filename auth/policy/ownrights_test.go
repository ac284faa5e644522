package policy

import "testing"

func TestOnlyAPostAsksForOwnRights(t *testing.T) {
	const group = "/apis/authorization.k8s.io/v1"
	for _, tc := range []struct {
		method, path  string
		upgrade, want bool
	}{
		{"POST", group + "/selfsubjectaccessreviews", false, true},
		{"POST", group + "/proxy/selfsubjectaccessreviews", false, false},
		{"GET", group + "/selfsubjectaccessreviews", true, false},
	} {
		r, err := Parse(tc.method, tc.path, "", tc.upgrade)
		if err != nil {
			t.Fatal(err)
		}
		if got := new(Policy).Decide(&r).Allowed; got != tc.want {
			t.Errorf("%+v: allowed without a rule: %v", tc, got)
		}
	}
}
