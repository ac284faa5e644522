package admin

import "testing"

func TestOriginsBehindAProxyThatAddsTLS(t *testing.T) {
	s := newServer(t, nil)
	for name, c := range map[string]struct {
		origin, site string
		want         int
	}{
		"the proxy keeps the Host":              {"https://localhost:8443", "same-origin", 200},
		"the proxy replaces the Host":           {"https://relay.example.org", "same-origin", 200},
		"the browser sends no Fetch Metadata":   {"https://localhost:8443", "", 200},
		"another port, without Fetch Metadata":  {"https://localhost:9443", "", 403},
		"the browser sees the schemes differ":   {"https://localhost:8443", "cross-site", 403},
		"a page of another host of this domain": {"https://wiki.example.org", "same-site", 403},
	} {
		got := ask(s, "GET", "/page/main.js", "Host", "localhost:8443", "Origin", c.origin, "Sec-Fetch-Site", c.site)
		if got.StatusCode != c.want {
			t.Errorf("%s: status %d, want %d", name, got.StatusCode, c.want)
		}
	}
}
