package forward

import "testing"

// TestTheAPIServersOwn401 tells its 401 from one of a service behind it, which is not
// about the cluster's credential.
func TestTheAPIServersOwn401(t *testing.T) {
	for body, want := range map[string]bool{
		`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Unauthorized","code":401}`: true,
		"k8s\x00\n\x0c\n\x02v1\x12\x06Status\x12\x1e\n\x00\x12\x07Failure\x1a\x0cUnauthorized":      true,
		"k8s\x00\n\x0c\n\x02v1\x12\x06Status\x12\x1e\n\x00\x12\x07Failure\x1a\x09Forbidden":         false,
		`{"kind":"Status","reason":"Forbidden"}`:                                                    false,
		`{"error":"Unauthorized"}`:                                                                  false,
		"Unauthorized":                                                                              false,
		"":                                                                                          false,
	} {
		if got := unauthorizedStatus([]byte(body)); got != want {
			t.Errorf("%q: %t, want %t", body, got, want)
		}
	}
}
