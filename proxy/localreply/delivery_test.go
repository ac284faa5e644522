package localreply

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

func get(target string, header ...string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, target, http.NoBody)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	return r
}

func TestTheMessageIsAWarningOnlyWhereClientsDropTheBody(t *testing.T) {
	for path, want := range map[string]int{
		"/api": 1, "/apis": 1, "/api/v1": 1, "/apis/apps/v1": 1, "/version": 1, "/openapi/v3/apis/apps/v1": 1, "/clusters/prod/api": 1,
		"/api/v1/pods": 0, "/apis/apps/v1/deployments": 0, "/metrics": 0,
		"/api/v1/namespaces/api": 0, "/clusters/prod/apis/apps/v1/namespaces/shop/deployments/api": 0,
		"/openapi/v3/api": 1, "/apis/authentication.k8s.io/v1/selfsubjectreviews": 1,
	} {
		w := httptest.NewRecorder()
		Forbidden("Policy", "\"zo\u00eb\" \\\n\x1bmay not").To(get(path)).Write(w, "id")
		got, errs := utilnet.ParseWarningHeaders(w.Header()["Warning"])
		if len(errs) > 0 || len(got) != want || want == 1 && got[0].Text != "kuberelay: \"zo\u00eb\" \\ may not" {
			t.Errorf("%s: got %+v and %v, want %d warnings with the message", path, got, errs, want)
		}
	}
}

func TestKubectlGetsALastingFailureOfDiscoveryAsText(t *testing.T) {
	lasting := NoUpstream("no such host")
	lasting.RetryAfter = 0
	const kubectl = "kubectl/v1.37.0"
	for name, c := range map[string]struct {
		answer Status
		r      *http.Request
		text   bool
	}{
		"discovery":                 {lasting, get("/api", "User-Agent", kubectl), true},
		"a failure that may pass":   {NoUpstream("refused"), get("/api", "User-Agent", kubectl), false},
		"a resource":                {lasting, get("/api/v1/pods", "User-Agent", kubectl), false},
		"another client":            {lasting, get("/api"), false},
		"a proxy with further host": {lasting, get("/api", "User-Agent", kubectl, hosts.AttemptHeader, "first"), false},
	} {
		w := httptest.NewRecorder()
		c.answer.To(c.r).Write(w, "id")
		asText := w.Code == http.StatusBadGateway && strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") && w.Body.String() == "kuberelay: "+c.answer.Message+"\n"
		if asText != c.text || !asText && w.Code != http.StatusServiceUnavailable {
			t.Errorf("%s: got %d %q, want it as text: %t", name, w.Code, w.Body, c.text)
		}
	}
}

func TestAWatchEndsWithAnErrorUnlessItsClientCanGoOn(t *testing.T) {
	plain, informer := get("/pods?watch=1"), get("/pods?watch=1&allowWatchBookmarks=true")
	proxy := get(informer.RequestURI, hosts.AttemptHeader, "first")
	for name, c := range map[string]struct {
		r      *http.Request
		reason flight.CloseReason
		code   int // 0: no event
	}{
		"revoked":                {informer, flight.CloseRevoked, 401},
		"a narrower policy":      {plain, flight.ClosePolicy, 403},
		"a grant is over":        {plain, flight.CloseGrant, 403},
		"over a limit":           {plain, flight.CloseLimit, 429},
		"expired":                {plain, flight.CloseExpired, 401},
		"expired, an informer":   {informer, flight.CloseExpired, 0},
		"expired, Python":        {get("/pods?watch=1", "User-Agent", "OpenAPI-Generator/31.0.0/python"), flight.CloseExpired, 0},
		"removed":                {plain, flight.CloseRemoved, 401},
		"a new CA, an informer":  {informer, flight.CloseRemoved, 0},
		"revoked, behind a host": {proxy, flight.CloseRevoked, 0},
		"other namespaces":       {proxy, flight.CloseNamespaces, 410},
		"a drain":                {plain, flight.CloseDrain, 0},
	} {
		got, ok := EndOfWatch(c.r, &flight.EndedError{Reason: c.reason, Message: "why"})
		if got.Code != c.code || ok != (c.code != 0) || ok && !strings.Contains(got.Message, "why") {
			t.Errorf("%s: got %+v, %t, want the code %d", name, got, ok, c.code)
		}
	}
}

func TestRefusalsSayWhatWasAskedAndHowToGoOn(t *testing.T) {
	denied := func(path, onRequest string) Status {
		request, err := policy.Parse(http.MethodGet, path, "", false)
		if err != nil {
			t.Fatal(err)
		}
		return Policy(policy.Decision{}, &request, onRequest)
	}
	for want, got := range map[string]Status{
		`host name "example.com"; use`:                   Host(get("/api")),
		"exist; check the server's URL":                  Cluster(""),
		"exist; request it":                              Cluster("; request it"),
		"set the listener's field cluster":               NoCluster(),
		"no policy allows it; request it":                denied("/api/v1/pods", "; request it"),
		"no policy allows it; kubectl auth can-i --list": denied("/api/v1/pods", ""),
		"add that path":                                  denied("/version/", ""),
		message.ClientPathsRule:                          denied("/api", ""),
		"no; leave out --as":                             Impersonation(errors.New("no"), ""),
		"give them to kuberelay run itself":              Impersonation(errors.New("no"), "--read-only"),
		"--as-user-extra, or give these":                 UnsupportedImpersonation(errors.New("no"), true),
		"into the address bar":                           CrossSite(get("/api", "Sec-Fetch-Mode", "navigate")),
		"with --www":                                     CrossSite(get("/api")),
		"the path /x; use":                               Filter(get("/x"), filter.Path),
		"the method GET; use":                            Filter(get("/x"), filter.Method),
		"the host name example.com; use":                 Filter(get("/x"), filter.Host),
		`the path "/x" is outside`:                       OutsidePrefix(get("/x")),
		"returns 401 Unauthorized; start ":               WatchRefused(http.StatusUnauthorized),
	} {
		if !strings.Contains(got.Message, want) || strings.Contains(got.Message, "--disable-filter") {
			t.Errorf("got %q, want %q", got.Message, want)
		}
	}
	if !ToTerminal(get("/", "User-Agent", "kubectl/v1.37.2 (linux/amd64)")) || ToTerminal(get("/", "User-Agent", "curl/8")) {
		t.Error("kubectl and curl are not told apart")
	}
}
