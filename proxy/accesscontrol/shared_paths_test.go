package accesscontrol_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/endpoints/request"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedPathsThatCanBeReadInTwoWays asks for what bob may not have, in
// spellings that somebody on the way might read as what he may.
func TestSharedPathsThatCanBeReadInTwoWays(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	for _, path := range []string{
		testdaemon.Pods + "/../secrets", testdaemon.Pods + "/../../team-b/pods", testdaemon.Pods + "/./p", testdaemon.Pods + "/..", "/.." + testdaemon.Secrets, "/api/../api/v1/secrets",
		testdaemon.Pods + "/%2e%2e/secrets", testdaemon.Pods + "/%2E%2e/secrets", testdaemon.Pods + "/.%2e/secrets", testdaemon.Pods + "/%2e/p", testdaemon.Pods + "/..;/secrets", testdaemon.Pods + "/..;a=b/secrets",
		testdaemon.Pods + "/%2e%2e%3b/secrets", testdaemon.Pods + "%2f..%2fsecrets", testdaemon.Pods + "/p%2Fexec", "/api/v1/namespaces/team-a%2f..%2fteam-b/pods", "/api%2fv1/pods",
		"/" + testdaemon.Pods, "//evil.example" + testdaemon.Pods, "/api//v1/namespaces/team-a/pods", "/api/v1//namespaces/team-a/secrets", testdaemon.Pods + "//", testdaemon.Pods + "//p",
		testdaemon.Pods + "%00", testdaemon.Pods + "/p%00/exec", testdaemon.Pods + "/%0a", testdaemon.Pods + "/%0d%0aX-A:%20b", testdaemon.Pods + "/%7f", testdaemon.Pods + "/p%09", testdaemon.Pods + "/%c0%ae%c0%ae/secrets", testdaemon.Pods + "/%ff",
		testdaemon.Pods + "/..%5csecrets", testdaemon.Pods + `/..\secrets`, testdaemon.Pods + "/%5c", `/api\v1\namespaces`, testdaemon.Pods + "/%252e%252e/secrets", testdaemon.Pods + "/p%252fexec", testdaemon.Pods + "/%25",
		testdaemon.Pods + "/%", testdaemon.Pods + "/%2", testdaemon.Pods + "/%zz", testdaemon.Pods + "/p%u002f", testdaemon.Pods + "/p?watch=1#/exec", "/api/v1/namespaces/team-a/secrets/%2e%2e/pods",
		"/clusters/../api/v1/secrets", "/clusters/test/../api/v1/secrets", "/clusters/test//api/v1/secrets", "/clusters/test/%2e%2e/secrets",
		"/clusters/a%2f../api/v1/namespaces/team-a/pods", "/clusters/%74est/api/v1/namespaces/team-a/pods", "/clusters//api/v1/namespaces/team-a/pods",
		"/clusters", "/clusters/", "/clusters/other" + testdaemon.Pods, "/clusters/nobody" + testdaemon.Pods, "/clusters/test/clusters/test" + testdaemon.Pods, "/clusters/test%00" + testdaemon.Pods,
		"/Clusters/test" + testdaemon.Pods, "/%63lusters/test" + testdaemon.Pods, "http://localhost//api/v1/namespaces/team-a/pods", "http://localhost" + testdaemon.Pods + "/../secrets",
		"/api/v1/watch", "/api/v1/proxy", "/api/v1/watch/", "/apis/apps/v1/watch",
	} {
		got := r.Ask(t, "GET "+path+" HTTP/1.1\nHost: localhost\nConnection: close\n"+testdaemon.MarkHeader+": path"+testdaemon.Bearer(testdaemon.BobToken))
		if got.Code != 400 && got.Code != 403 {
			t.Errorf("%s: answer %d %s, want 400 or 403", path, got.Code, got.Body)
		}
		for _, q := range r.Arrived("path") {
			t.Fatalf("%s: arrived as %s", path, q.Target)
		}
	}
}

// TestSharedPathsArriveAsTheyWereDecidedOn sends spellings that pass: what
// arrives is the very path, and kube-apiserver's reading of it is allowed.
func TestSharedPathsArriveAsTheyWereDecidedOn(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, endingStreams)
	for path, want := range map[string]string{ // as it arrives; "": it does not
		testdaemon.Pods:                                 testdaemon.Pods,
		testdaemon.Pods + "/":                           testdaemon.Pods + "/",
		testdaemon.Pods + "/p/":                         testdaemon.Pods + "/p/",
		testdaemon.Pods + "/%70":                        testdaemon.Pods + "/%70",
		"/api/v1/n%61mespaces/team-a/pods":              "/api/v1/n%61mespaces/team-a/pods",
		testdaemon.Pods + "/a.b..c":                     testdaemon.Pods + "/a.b..c",
		testdaemon.Pods + "/p;v=1":                      testdaemon.Pods + "/p;v=1",
		testdaemon.Pods + "/p/log?container=a%2f..":     testdaemon.Pods + "/p/log?container=a%2f..",
		testdaemon.Pods + "?a=b/../c":                   testdaemon.Pods + "?a=b/../c",
		testdaemon.Pods + "?":                           testdaemon.Pods + "?",
		"/clusters/test" + testdaemon.Pods:              testdaemon.Pods,
		"/clusters/test" + testdaemon.Pods + "/%70?x=1": testdaemon.Pods + "/%70?x=1",
		"http://localhost" + testdaemon.Pods:            testdaemon.Pods,
		"http://LOCALHOST:1" + testdaemon.Pods:          testdaemon.Pods,
		"/version":                                      "/version",
		"/api/":                                         "/api/",

		testdaemon.PodExec:                            "",
		testdaemon.PodExec + "/":                      "",
		testdaemon.Pods + "/p/%65xec":                 "",
		testdaemon.Pods + "/p/e%78ec/":                "",
		testdaemon.Pods + "/p/attach":                 "",
		testdaemon.Pods + "/p/portforward":            "",
		testdaemon.Pods + "/p/proxy":                  "",
		testdaemon.Pods + "/p/proxy/":                 "",
		testdaemon.Pods + "/p/%70roxy/x":              "",
		testdaemon.Pods + "/p/ephemeralcontainers":    "",
		testdaemon.Pods + "/p/exec/..":                "",
		"/api/v1/namespaces/team-b/pods":              "",
		"/api/v1/pods":                                "",
		testdaemon.Secrets:                            "",
		testdaemon.Secrets + "/":                      "",
		"/api/v1/watch/namespaces/team-a/pods":        "/api/v1/watch/namespaces/team-a/pods",
		"/api/v1/watch/pods":                          "",
		"/api/v1/watch/namespaces/team-a/secrets":     "",
		"/api/v1/proxy/namespaces/team-a/pods/p":      "",
		"/api/v1/proxy/namespaces/team-a/pods/p/x":    "",
		"/api/v1/proxy/nodes/n":                       "",
		"/api/v1/nodes/n/proxy/run":                   "",
		"/apis/apps/v1/namespaces/team-a/deployments": "",
		"/metrics":                       "",
		"/logs/":                         "",
		"/version/":                      "",
		"/API/v1/namespaces/team-a/pods": "",
		"/api/v1/namespaces/team-a/PODS": "",
		"/api/v1/namespaces/Team-A/pods": "",
		"/api/v1/namespaces/team-a":      "",
		"/api/v1/namespaces/team-a/pods/p/log/../../../q": "",
	} {
		got := r.Ask(t, "GET "+path+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": as"+path+testdaemon.Bearer(testdaemon.BobToken))
		arrived := r.Arrived("as" + path)
		switch {
		case want == "" && (len(arrived) > 0 || got.Code != 403 && got.Code != 400):
			t.Errorf("%s: answer %d, arrived %+v; want it refused", path, got.Code, arrived)
		case want == "":
		case got.Code != 200 || len(arrived) != 1 || arrived[0].Target != want:
			t.Errorf("%s: answer %d %s, arrived %+v; want %s", path, got.Code, got.Body, arrived, want)
		default:
			checkArrived(t, arrived[0], asBob())
		}
	}
}

// TestSharedProxyPathsCannotEscapeTheirPod sends tails of a pod's proxy that lead out of
// it for somebody: they do not arrive, and the others do to the byte.
func TestSharedProxyPathsCannotEscapeTheirPod(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	const proxy = testdaemon.Pods + "/p/proxy/"
	for tail, passes := range map[string]bool{
		"a/../b": true, "a//b": true, "%2f": true, "a%5cb": true, "a/%2e%2e/b": true, "": true, "%ff": true, "x?y=../..": true, "a%2525": true,
		"..": false, "../..": false, "../../../../secrets": false, "%2e%2e/exec": false, "..%2fexec": false, "a/../../exec": false,
		"a%2f..%2f..": false, `..\exec`: false, "..%5cexec": false, "%252e%252e/exec": false, "..;/exec": false, "a//../../exec": false,
		"a/./../../exec": false, "%00": false, "%0d%0a": false, "%zz": false, "%2e%2e%2f%2e%2e%2fsecrets": false, ".%2e": false,
	} {
		got := r.Ask(t, "GET "+proxy+tail+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": tail"+tail+testdaemon.Bearer(testdaemon.AliceToken))
		arrived := r.Arrived("tail" + tail)
		switch {
		case !passes && (len(arrived) > 0 || got.Code != 400):
			t.Errorf("%s: answer %d, arrived %+v; want 400", tail, got.Code, arrived)
		case passes && (got.Code != 200 || len(arrived) != 1 || arrived[0].Target != proxy+tail):
			t.Errorf("%s: answer %d %s, arrived %+v", tail, got.Code, got.Body, arrived)
		}
	}
}

// TestSharedReadOnlyWhateverTheMethod asks for what runs something, by every
// method and as an upgrade, with a policy of reading alone.
func TestSharedReadOnlyWhateverTheMethod(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	for _, path := range []string{
		testdaemon.PodExec, testdaemon.PodExec + "/", testdaemon.Pods + "/p/%65xec", testdaemon.Pods + "/p/attach", testdaemon.Pods + "/p/portforward", testdaemon.Pods + "/p/proxy/x", testdaemon.Pods + "/p/ephemeralcontainers",
		"/api/v1/proxy/namespaces/team-a/pods/p/x", "/api", testdaemon.Pods, testdaemon.Pods + "/p", "/apis/subresources.kubevirt.io/v1/namespaces/team-a/virtualmachineinstances/v/console",
	} {
		for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE", "get", "Post", "WATCH", "PROPFIND"} {
			for _, header := range []string{"", testdaemon.WebSocket, testdaemon.SPDY, "\nX-HTTP-Method-Override: GET", "\nConnection: Upgrade\nUpgrade: h2c"} {
				reads := method == "GET" || method == "HEAD"
				if reads && (path == "/api" || strings.HasPrefix(path, testdaemon.Pods) && !strings.HasPrefix(path, testdaemon.Pods+"/p/")) {
					continue // what bob may read, as a plain request
				}
				if path == "/api" && method == "get" {
					continue // the same verb, outside of resources
				}
				got := r.Ask(t, method+" "+path+" HTTP/1.1\nHost: localhost\nConnection: close\n"+testdaemon.MarkHeader+": method"+testdaemon.Bearer(testdaemon.BobToken)+header)
				if got.Code < 400 {
					t.Errorf("%s %s%s: answer %d %s", method, path, header, got.Code, got.Body)
				}
				for _, q := range r.Arrived("method") {
					t.Fatalf("%s %s%s: arrived as %s %s", method, path, header, q.Method, q.Target)
				}
			}
		}
	}
}

// TestSharedMayReadOnlyAndNotUpgrade refuses upgrades of what may be read, and
// lets watches and logs be read through a websocket.
func TestSharedMayReadOnlyAndNotUpgrade(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Handle("*", fakeapi.Upgrade(""))
	for path, want := range map[string]int{
		testdaemon.Pods + "?watch=1": 101, testdaemon.Pods + "/p/log?follow=1": 101, testdaemon.Pods + "/p/log": 101,
		testdaemon.Pods + "/p/exec?command=sh": 403, "/clusters/test" + testdaemon.PodExec: 403, "/clusters/other" + testdaemon.PodExec: 403,
	} {
		w := r.Connect("proxy")
		w.Send(testdaemon.Lines("GET " + path + " HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": up" + path + testdaemon.Bearer(testdaemon.BobToken) + testdaemon.WebSocket))
		if got := w.Receive("GET"); got.Code != want {
			t.Errorf("%s: answer %d %s, want %d", path, got.Code, got.Body, want)
		}
		w.Conn.Close()
		if n := len(r.Arrived("up" + path)); n != map[int]int{101: 1, 403: 0}[want] {
			t.Errorf("%s: %d requests arrived", path, n)
		}
	}
}

// TestSharedClusters reaches another cluster by its path, with that cluster's
// credential, and says of one that is not granted what it says of none.
func TestSharedClusters(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	if got := r.Ask(t, "GET /clusters/other"+testdaemon.Pods+"?x=1 HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": a"+testdaemon.Bearer(testdaemon.AliceToken)); got.Code != 200 {
		t.Fatalf("answer %d %s", got.Code, got.Body)
	}
	if n := len(r.Seen("a")); n != 0 {
		t.Errorf("%d requests arrived at the cluster of the root", n)
	}
	arrived := r.Arrived("a")
	if len(arrived) != 1 || arrived[0].Target != testdaemon.Pods+"?x=1" {
		t.Fatalf("arrived %+v", arrived)
	}
	checkArrived(t, arrived[0], http.Header{"Authorization": {"Bearer " + testdaemon.OtherToken}, "Impersonate-User": {"alice"}})

	var bodies []string
	for _, name := range []string{"other", "none"} {
		got := r.Ask(t, "GET /clusters/"+name+testdaemon.Pods+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": b"+testdaemon.Bearer(testdaemon.BobToken))
		if got.Code != 403 {
			t.Errorf("%s: answer %d %s", name, got.Code, got.Body)
		}
		bodies = append(bodies, got.Body)
	}
	if bodies[0] != bodies[1] {
		t.Errorf("who asks learns that a cluster exists: %s and %s", bodies[0], bodies[1])
	}
	if arrived := r.Arrived("b"); len(arrived) != 0 {
		t.Errorf("arrived %+v", arrived)
	}
}

// TestSharedTokenInTheQueryIsIgnored takes no credential from a query.
func TestSharedTokenInTheQueryIsIgnored(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	for _, query := range []string{
		"access_token=" + testdaemon.AliceToken, "a=b&access_token=" + testdaemon.AliceToken, "access%5ftoken=" + testdaemon.AliceToken, "%61ccess_token=" + testdaemon.AliceToken,
		"access_token=" + testdaemon.AliceToken + ";", "a;access_token=" + testdaemon.AliceToken, "access_token", "access_token=%zz", "token=" + testdaemon.AliceToken, "Access_Token=" + testdaemon.AliceToken,
	} {
		got := r.Ask(t, "GET "+testdaemon.Pods+"?"+query+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": nobody")
		if got.Code != 400 && got.Code != 401 {
			t.Errorf("%s: answer %d %s", query, got.Code, got.Body)
		}
		if strings.Contains(got.Raw, testdaemon.AliceToken) {
			t.Errorf("%s: the answer repeats the token: %s", query, got.Raw)
		}
		// Beside a client's own it makes nobody else of the client.
		r.Ask(t, "GET "+testdaemon.Pods+"?"+query+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": bob"+testdaemon.Bearer(testdaemon.BobToken))
	}
	if arrived := r.Arrived("nobody"); len(arrived) != 0 {
		t.Errorf("arrived %+v", arrived)
	}
	for _, q := range r.MustArrive("bob") {
		checkArrived(t, q, asBob())
	}
}

// policyOf is a policy of the configuration, ready to decide.
func policyOf(t testing.TB, cfg *config.Configuration, name string) *policy.Policy {
	t.Helper()
	for _, c := range cfg.Policies {
		if c.Name == name {
			p, err := policy.Compile(c)
			if err != nil {
				t.Fatal(err)
			}
			return p
		}
	}
	t.Fatalf("there is no policy %s", name)
	return nil
}

// infoOf is kube-apiserver's reading of what arrived.
func infoOf(q fakeapi.Request) (*request.RequestInfo, error) {
	u, err := url.ParseRequestURI(q.Target)
	if err != nil {
		return nil, err
	}
	factory := request.RequestInfoFactory{APIPrefixes: sets.NewString("api", "apis"), GrouplessAPIPrefixes: sets.NewString("api")}
	return factory.NewRequestInfo(&http.Request{Method: q.Method, URL: u})
}

// TestSharedCreateDoesNotAllowTheLegacyProxyPath: who may create pods does not reach into them
// by the legacy proxy path.
func TestSharedCreateDoesNotAllowTheLegacyProxyPath(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Policies[1].Rules = append(cfg.Policies[1].Rules, policy.Rule{Verbs: []string{"create"}, APIGroups: []string{""}, Resources: []string{"pods"}, Namespaces: []string{"team-a"}})
	})
	for _, path := range []string{"/api/v1/proxy/namespaces/team-a/pods/p", "/api/v1/proxy/namespaces/team-a/pods/p/run"} {
		got := r.Ask(t, "GET "+path+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": x"+testdaemon.Bearer(testdaemon.BobToken))
		if n := len(r.Arrived("x")); n != 0 {
			t.Errorf("%s: answer %d, %d arrived", path, got.Code, n)
		}
	}
}
