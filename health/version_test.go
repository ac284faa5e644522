package health

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
)

func TestVersion(t *testing.T) {
	for name, c := range map[string]struct {
		code  int
		body  string
		want  Version
		again bool
	}{
		"a release":             {200, `{"major":"1","minor":"29","gitVersion":"v1.29.4"}`, Version{"v1.29.4", 1, 29}, false},
		"EKS":                   {200, `{"major":"1","minor":"31+","gitVersion":"v1.31.4-eks-2d5f260"}`, Version{"v1.31.4-eks-2d5f260", 1, 31}, false},
		"without numbers":       {200, `{"major":"","minor":"","gitVersion":"v1.30.2+k3s1"}`, Version{"v1.30.2+k3s1", 1, 30}, false},
		"an emulation":          {200, `{"major":"1","minor":"34","emulationMajor":"1","emulationMinor":"33","gitVersion":"v1.34.3"}`, Version{"v1.34.3", 1, 33}, false},
		"an emulation in 1.32":  {200, `{"major":"1","minor":"31","gitVersion":"v1.32.3"}`, Version{"v1.32.3", 1, 31}, false},
		"escapes for terminals": {200, `{"major":"1","minor":"34","gitVersion":"v1.34.3\u001b[2J"}`, Version{}, false},
		"a gateway's page":      {200, `<html>`, Version{}, false},
		"forbidden":             {403, `{"kind":"Status"}`, Version{}, false},
		"too busy":              {429, ``, Version{}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Host != "api.test" || r.URL.Path != "/base/version" {
					t.Errorf("asked for %s%s", r.Host, r.URL)
				}
				w.WriteHeader(c.code)
				w.Write([]byte(c.body))
			}))
			defer s.Close()
			p := NewHTTPProber(HTTPProberOptions{})
			defer p.Forget("a")
			got, err := p.Version(t.Context(), Target{ID: "a", URL: &url.URL{Scheme: "http", Host: "api.test", Path: "/base"}, Address: s.Listener.Addr().String()})
			if got != c.want || (err != nil) != c.again {
				t.Errorf("got %+v, %v, want %+v", got, err, c.want)
			}
		})
	}
}

func TestTheServedVersionCounts(t *testing.T) {
	for response, want := range map[string]bool{
		`{"gitVersion":"v1.36.1+k3s1"}`:                                       true,
		`{"major":"1","minor":"36+"}`:                                         true,
		`{"major":"2","minor":"0"}`:                                           true,
		`{"gitVersion":"v1.36.1","emulationMajor":"1","emulationMinor":"35"}`: false,
		`{"gitVersion":"v1.36.1\n"}`:                                          false,
		`{}`:                                                                  false,
		"<html>":                                                              false,
	} {
		if v := ParseVersion([]byte(response)); v.AtLeast(1, 36) != want {
			t.Errorf("%s: got %+v", response, v)
		}
	}
}
