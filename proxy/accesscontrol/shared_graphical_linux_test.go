package accesscontrol_test

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestGraphicalClientsNeedATokenAndGetNoPodsPage(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Listeners[1].GraphicalClients = true
		cfg.Listeners[2].GraphicalClients, cfg.Listeners[2].Identify = true, []identify.Method{identify.UID, identify.Bearer}
	})
	r.Handle(testdaemon.PodExec, fakeapi.Upgrade(""))
	const (
		page     = "\nSec-Fetch-Site: same-origin\nSec-Fetch-Mode: cors\nUser-Agent: Mozilla/5.0"
		terminal = "\nOrigin: http://localhost:4466" + testdaemon.WebSocket + chromium
		// A browser sends this for an address that is typed, or opened by another program.
		navigation = "\nSec-Fetch-Site: none\nSec-Fetch-Mode: navigate\nUser-Agent: Mozilla/5.0"
		// The subprotocol has alice's token.
		inSubprotocol = ", base64url.bearer.authorization.k8s.io.Y2FuYXJ5LWFsaWNlLTRmMWQwYzliZTI"
		noToken       = "needs a token in Authorization"
		noProxy       = "cannot use a proxy subresource"
	)
	token, certificate := testdaemon.Bearer(testdaemon.AliceToken), []tls.Certificate{r.Certificate("alice")}
	for name, c := range map[string]struct {
		listener, request, headers string
		certificate                []tls.Certificate
		code                       int
		says                       string
	}{
		"a list":                       {"tls", "GET " + testdaemon.Pods, page + token, nil, 200, ""},
		"a write":                      {"tls", "DELETE " + testdaemon.Pods + "/p", page + "\nOrigin: http://localhost:4466" + token, nil, 200, ""},
		"a terminal":                   {"tls", "GET " + testdaemon.PodExec + "?command=sh", terminal + token, nil, 101, ""},
		"a pod that is named proxy":    {"tls", "GET /api/v1/namespaces/proxy/pods/proxy/log", page + token, nil, 200, ""},
		"what the policy forbids":      {"tls", "GET " + testdaemon.Secrets, page + testdaemon.Bearer(testdaemon.BobToken), nil, 403, "policy"},
		"a pod's page at another one":  {"proxy", "GET " + testdaemon.Pods + "/web/proxy/", page + token, nil, 403, noProxy},
		"at another listener":          {"proxy", "GET " + testdaemon.Pods, page + token, nil, 403, "needs a listener with graphicalClients"},
		"by certificate":               {"tls", "GET " + testdaemon.Pods, page, certificate, 403, noToken},
		"by uid":                       {"sock", "GET " + testdaemon.Pods, page, nil, 403, noToken},
		"a token in the subprotocol":   {"tls", "GET " + testdaemon.PodExec, terminal + inSubprotocol, nil, 403, noToken},
		"a certificate and any token":  {"tls", "GET " + testdaemon.Pods, page + testdaemon.Bearer("guess"), certificate, 401, ""},
		"a certificate and a password": {"tls", "GET " + testdaemon.Pods, page + "\nAuthorization: Basic YTpi", certificate, 401, ""},
		"a uid and an empty header":    {"sock", "GET " + testdaemon.Pods, page + "\nAuthorization:", nil, 401, ""},
		"a uid and the page's token":   {"sock", "POST /kuberelay/v1/credential", page + token, nil, 401, ""},
		"a pod's page":                 {"tls", "GET " + testdaemon.Pods + "/p/proxy/index.html", page + token, nil, 403, noProxy},
		"a pod's page without a slash": {"tls", "GET " + testdaemon.Pods + "/p:80/proxy", page + token, nil, 403, noProxy},
		"a pod's page, escaped":        {"tls", "GET " + testdaemon.Pods + "/p/%70roxy/", page + token, nil, 0, ""},
		"a service of another cluster": {"tls", "POST /clusters/other/api/v1/namespaces/a/services/s/proxy/x", page + token, nil, 403, noProxy},
		"a node's page":                {"tls", "GET /api/v1/nodes/n/proxy/logs", page + token, nil, 403, noProxy},
		"an extension's proxy":         {"tls", "GET /apis/cluster.karmada.io/v1alpha1/clusters/c/proxy/api", page + token, nil, 403, noProxy},
		"the old verb proxy":           {"tls", "GET /api/v1/proxy/namespaces/a/pods/p", page + token, nil, 403, noProxy},
		"a pod's page at a gateway":    {"tls", "GET /k8s/clusters/c" + testdaemon.Pods + "/p/proxy/", page + token, nil, 403, noProxy},
		"a pod's page by a link":       {"tls", "GET " + testdaemon.Pods + "/p/proxy/", navigation + token, nil, 403, noProxy},
		"that link with a certificate": {"tls", "GET " + testdaemon.Pods + "/p/proxy/", navigation, certificate, 200, ""},
		"a list by a link":             {"tls", "GET " + testdaemon.Pods, navigation + token, nil, 200, ""},
		"a pod's page for a program":   {"tls", "GET " + testdaemon.Pods + "/p/proxy/", token, nil, 200, ""},
	} {
		mark := strings.ReplaceAll(name, " ", "-")
		method, _, _ := strings.Cut(c.request, " ")
		w := r.Connect(c.listener, c.certificate...)
		w.Send(testdaemon.Lines(c.request + " HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": " + mark + c.headers))
		if got := w.Receive(method); c.code != 0 && got.Code != c.code || !strings.Contains(got.Body, c.says) {
			t.Errorf("%s: answer %d %s, want %d and %q", name, got.Code, got.Body, c.code, c.says)
		}
		w.Conn.Close()
		if arrived, want := len(r.Arrived(mark)) > 0, c.code == 200 || c.code == 101; arrived != want {
			t.Errorf("%s: reached the cluster: %t, want %t", name, arrived, want)
		}
		for _, arrived := range r.Arrived(mark) {
			if site := arrived.Header.Get("Sec-Fetch-Site"); arrived.Header["Origin"] != nil || site != "" && site != "none" {
				t.Errorf("%s: a further kuberelay would refuse the headers %q", name, arrived.Header)
			}
		}
	}
}
