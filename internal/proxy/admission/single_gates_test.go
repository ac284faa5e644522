package admission

import "testing"

// --www-prefix=/ --api-prefix=/api/ serves a web page together with its API.
func TestTheLongerPrefixServes(t *testing.T) {
	for _, c := range []struct {
		static, api, path string
		want              bool
	}{
		{"/", "/api/", "/index.html", true},
		{"/", "/api/", "/api/v1/pods", false},
		{"/", "/api/", "/apis", true},
		{"/static/", "/", "/static/x", true},
		{"/static/", "/", "/api/v1/pods", false},
		{"/api/www/", "/api/", "/api/www/x", true},
		{"", "/", "/x", false},
	} {
		l := Listener{APIPrefix: c.api}
		if got := l.servesStatic(c.static, c.path); got != c.want {
			t.Errorf("files at %q, the API at %q: %s is a file: %t, want %t", c.static, c.api, c.path, got, c.want)
		}
	}
}
