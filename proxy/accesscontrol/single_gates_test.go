package accesscontrol

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/proxy/filter"
)

type ignoreDenials struct{ Observer }

func (ignoreDenials) Denied(*http.Request, Denial) {}

func TestWrongHostIsExplainedOnlyToPeople(t *testing.T) {
	l := Listener{Observer: ignoreDenials{},
		Log: zap.NewNop()}
	for _, c := range []struct {
		agent, accept string
		explained     bool
	}{
		{"Mozilla/5.0", "text/html,*/*", true},
		{"Mozilla/5.0", "*/*", false},
		{"Java/11", "text/html, image/gif", false},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api", nil)
		r.Header = http.Header{"User-Agent": {c.agent}, "Accept": {c.accept}}
		l.forbid(w, r, filter.Host)
		body := w.Body.String()
		if strings.Contains(body, "--accept-hosts") != c.explained || (body == "Forbidden\n") == c.explained {
			t.Errorf("%+v: got %q", c, body)
		}
	}
}

func TestWrongHostAndCrossSiteAreLoggedAtABoundedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		l := Listener{Observer: ignoreDenials{}, Filter: &filter.Filter{},
			Log: zap.New(core)}
		for _, name := range []string{"a", "b", "c"} {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+name+".test/api", nil)
			r.Header.Set("Origin", "http://"+name+".example")
			l.forbid(httptest.NewRecorder(), r, filter.Host)
			l.denyCrossSite(httptest.NewRecorder(), r)
		}
		got := logs.All()
		if len(got) != 2 || got[0].ContextMap()["host"] != "a.test" || got[1].ContextMap()["origin"] != "http://a.example" {
			t.Errorf("logged %v, want the first host and the first origin", got)
		}
	})
}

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
