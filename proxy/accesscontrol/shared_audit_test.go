package accesscontrol_test

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedEveryRequestIsAudited wants one event of each request's end, of
// those that were refused too, with the Audit-ID that the answer and the API
// server have.
func TestSharedEveryRequestIsAudited(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		with(cfg, "dave", plugin(r, "failing", "exit 3", 0))
		testdaemon.ClientOf(cfg, "carol").Limits.RequestsPerSecond, testdaemon.ClientOf(cfg, "carol").Limits.Burst = 0.001, 1
	})
	r.Servers[0].Handle("GET "+testdaemon.Pods+"/missing", fakeapi.Status(404, "NotFound", "no", 0))
	r.Servers[0].Handle("GET "+testdaemon.Pods+"/refused", fakeapi.Unauthorized())
	r.Servers[0].Handle("GET "+testdaemon.Pods+"/lost", fakeapi.RST())
	r.Servers[0].Handle("GET "+testdaemon.Pods+"/astray", fakeapi.Respond(302, "", "Location", "https://evil.example/"))
	r.Servers[0].Handle("GET "+testdaemon.Pods+"/broken", fakeapi.RSTMidBody(1000, 10))
	if got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.CarolToken)); got.Code != 200 {
		t.Fatalf("answer %d", got.Code)
	}
	for name, c := range map[string]struct {
		request, user string
		code          int
	}{
		"read":               {"GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken), "alice", 200},
		"list of bob":        {"GET " + testdaemon.Pods + "?limit=1 HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.BobToken), "bob", 200},
		"write":              {"POST " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\nContent-Length: 0" + testdaemon.Bearer(testdaemon.AliceToken), "alice", 200},
		"not found":          {"GET " + testdaemon.Pods + "/missing HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken), "alice", 404},
		"credential refused": {"GET " + testdaemon.Pods + "/refused HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken), "alice", 502},
		"no credential":      {"GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.DaveToken), "dave", 503},
		"lost":               {"GET " + testdaemon.Pods + "/lost HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken), "alice", 502},
		"astray":             {"GET " + testdaemon.Pods + "/astray HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken), "alice", 502},
		"over the limit":     {"GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.CarolToken), "carol", 429},
		"not allowed":        {"DELETE " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.BobToken), "bob", 403},
		"exec not allowed":   {"GET " + testdaemon.PodExec + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.BobToken) + testdaemon.WebSocket, "bob", 403},
		"no grant":           {"GET /clusters/other" + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.BobToken), "bob", 403},
		"impersonation":      {"GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\nImpersonate-User: root" + testdaemon.Bearer(testdaemon.BobToken), "bob", 403},
		"no token":           {"GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost", "", 401},
		"wrong token":        {"GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer("wrong"), "", 401},
		"two tokens":         {"GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.BobToken) + testdaemon.Bearer(testdaemon.AliceToken), "", 401},
		"a bad path":         {"GET " + testdaemon.Pods + "/../secrets HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.BobToken), "", 400},
		"a token in query":   {"GET " + testdaemon.Pods + "?access_token=x HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.BobToken), "", 400},
		"host":               {"GET " + testdaemon.Pods + " HTTP/1.1\nHost: evil.example" + testdaemon.Bearer(testdaemon.BobToken), "", 421},
		"origin":             {"GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\nOrigin: x" + testdaemon.Bearer(testdaemon.BobToken), "", 403},
		"TRACE":              {"TRACE " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.BobToken), "", 405},
		"CONNECT":            {"CONNECT localhost:1 HTTP/1.1\nHost: localhost:1" + testdaemon.Bearer(testdaemon.BobToken), "", 405},
		"no mint here":       {"POST /kuberelay/v1/credential HTTP/1.1\nHost: localhost\nContent-Length: 0" + testdaemon.Bearer(testdaemon.AliceToken), "", 404},
		"upgrade with body":  {"POST " + testdaemon.PodExec + " HTTP/1.1\nHost: localhost\nContent-Length: 1" + testdaemon.Bearer(testdaemon.AliceToken) + testdaemon.WebSocket, "alice", 400},
	} {
		got := r.Ask(t, c.request)
		if got.Code != c.code {
			t.Errorf("%s: answer %d %s, want %d", name, got.Code, got.Body, c.code)
		}
		complete := func(e testdaemon.Event) bool {
			return e.Stage == "ResponseComplete" && strings.Contains(c.request, e.RequestURI)
		}
		id := got.Header.Get("Audit-Id")
		if id == "" { // an answer of the API server, which is a fake
			id = r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool {
				return complete(e) && e.User.Username == c.user && e.ResponseStatus.Code == c.code
			}).AuditID
		}
		ends := func() []testdaemon.Event {
			return slices.DeleteFunc(r.Events(id), func(e testdaemon.Event) bool { return e.Stage != "ResponseComplete" })
		}
		r.Await("an event of "+name, func() bool { return len(ends()) > 0 })
		all := ends()
		if len(all) != 1 {
			t.Fatalf("%s: %d events of its end: %+v", name, len(all), all)
		}
		e := all[0]
		if e.User.Username != c.user || e.ResponseStatus == nil || e.ResponseStatus.Code != c.code || e.Annotations["kuberelay/listener"] != "proxy" {
			t.Errorf("%s: event %+v", name, e)
		}
		decision := e.Annotations["authorization.k8s.io/decision"]
		passed := c.code == 200 || c.code > 500 || name == "not found" || name == "upgrade with body"
		if want := map[bool]string{true: "allow", false: "forbid"}[passed]; decision != want || e.Annotations["authorization.k8s.io/reason"] == "" {
			t.Errorf("%s: decision %q because %q, want %s", name, decision, e.Annotations["authorization.k8s.io/reason"], want)
		}
		for _, q := range r.Servers[0].Requests() {
			if q.Header.Get("Audit-Id") == id && !passed {
				t.Errorf("%s: arrived: %+v", name, q)
			}
		}
	}
}

// TestSharedClientOverItsRateCannotFillTheAuditLog: what is refused in a second is
// one event, and the connection of who goes on is closed.
func TestSharedClientOverItsRateCannotFillTheAuditLog(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		testdaemon.ClientOf(cfg, "carol").Limits.RequestsPerSecond, testdaemon.ClientOf(cfg, "carol").Limits.Burst = 0.001, 1
	})
	const refused = 200
	closed := 0
	begun := time.Now()
	for i := range refused + 1 {
		got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.CarolToken))
		if want := map[bool]int{true: 200, false: 429}[i == 0]; got.Code != want {
			t.Fatalf("request %d: answer %d %s", i, got.Code, got.Body)
		}
		if strings.Contains(got.Raw, "\r\nConnection: close\r\n") {
			closed++
		}
	}
	seconds := 2 + int(time.Since(begun)/time.Second) // one may have begun before, and one ends later
	events, sum, surplus := 0, 0, 0
	r.Await("all refused requests on record", func() bool {
		events, sum, surplus = 0, 0, 0
		for _, e := range r.Events("") {
			if n, err := strconv.Atoi(e.Annotations["kuberelay/requests"]); err == nil && e.ResponseStatus.Code == 429 && e.User.Username == "carol" {
				events++
				sum += n
				surplus += max(0, n-10)
			}
		}
		return sum == refused
	})
	if events > seconds || closed != surplus {
		t.Errorf("%d events of %d requests in less than %d s, and %d connections closed, want %d", events, refused, seconds, closed, surplus)
	}
}

// TestSharedWritesAreAuditedBeforeTheyAreSent: when what may change something reaches
// the API server, its event is written already; and a stream's beginning has
// an event, whoever is its client.
func TestSharedWritesAreAuditedBeforeTheyAreSent(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	var missing, looked atomic.Int64
	look := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			looked.Add(1)
			id := q.Header.Get("Audit-Id")
			if !slices.ContainsFunc(r.Events(id), func(e testdaemon.Event) bool { return e.Stage == "RequestReceived" && e.User.Username == "alice" }) {
				missing.Add(1)
			}
			next.ServeHTTP(w, q)
		})
	}
	for _, method := range []string{"POST", "PUT", "PATCH", "DELETE"} {
		r.Handle(method+" "+testdaemon.Pods+"/p", look(fakeapi.Text(200, "fine")))
		if got := r.Ask(t, method+" "+testdaemon.Pods+"/p HTTP/1.1\nHost: localhost\nContent-Length: 0"+testdaemon.Bearer(testdaemon.AliceToken)); got.Code != 200 {
			t.Errorf("%s: answer %d", method, got.Code)
		}
	}
	r.Handle("GET "+testdaemon.Pods+"/p/proxy/x", look(fakeapi.Text(200, "fine"))) // which may do anything
	if got := r.Ask(t, "GET "+testdaemon.Pods+"/p/proxy/x HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.AliceToken)); got.Code != 200 {
		t.Errorf("answer %d", got.Code)
	}
	r.Handle("GET "+testdaemon.PodExec, look(fakeapi.Upgrade(testdaemon.Greeting)))
	r.Servers[0].Watch(testdaemon.Pods, nil)
	open := r.Open(testdaemon.AliceToken)
	for _, verb := range []string{"watch", "get"} {
		e := r.AwaitEvent("ResponseStarted", func(e testdaemon.Event) bool { return e.User.Username == "alice" && e.Verb == verb })
		if e.ImpersonatedUser == nil || e.ImpersonatedUser.Username != "alice" || !slices.Equal(e.ImpersonatedUser.Groups, []string{"dev", "qa"}) {
			t.Errorf("event %+v", e)
		}
	}
	open.Tunnel.Conn.Close()
	e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Annotations["kuberelay/upgrade-protocol"] != "" })
	if e.Annotations["kuberelay/close-reason"] != "client" {
		t.Errorf("event %+v", e)
	}
	if looked.Load() != 6 || missing.Load() != 0 {
		t.Errorf("of %d requests %d were not on record when they arrived", looked.Load(), missing.Load())
	}
}

// TestSharedImpersonationOfAKubeconfigIsAudited has a grant say nothing of as
// whom the cluster is called, and the credential's kubeconfig say it.
func TestSharedImpersonationOfAKubeconfigIsAudited(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		path := r.File("as.kubeconfig", `{"apiVersion": "v1", "kind": "Config", "current-context": "c",
			"clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:1"}}],
			"contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
			"users": [{"name": "u", "user": {"token": "`+testdaemon.BrokerToken+`", "as": "robot", "as-groups": ["machines"]}}]}`)
		with(cfg, "carol", auth.CredentialConfig{Name: "as", Kubeconfig: &auth.KubeconfigRef{Path: path}})
	})
	got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": as"+testdaemon.Bearer(testdaemon.CarolToken))
	if arrived := r.Arrived("as"); got.Code != 200 || len(arrived) != 1 || arrived[0].Header.Get("Impersonate-User") != "robot" {
		t.Fatalf("answer %d %s, arrived %+v", got.Code, got.Body, arrived)
	}
	e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.User.Username == "carol" })
	if e.ImpersonatedUser == nil || e.ImpersonatedUser.Username != "robot" || !slices.Equal(e.ImpersonatedUser.Groups, []string{"machines"}) {
		t.Errorf("event %+v", e)
	}
}

func TestSharedRefusalsAreCountedAcrossAReloadAndWrittenAtAStop(t *testing.T) {
	r := testdaemon.StartShared(t, 1)
	ask := func(n int) {
		for range n {
			r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer("replaced"))
		}
	}
	ask(100)
	r.Reload(func(cfg *config.Configuration) { testdaemon.ClientOf(cfg, "carol").Limits.Burst++ })
	ask(5)
	testdaemon.Stop(t, r.Daemon)
	shared := 0
	for _, e := range r.Events("") {
		n, _ := strconv.Atoi(e.Annotations["kuberelay/requests"])
		shared += n
	}
	if shared != 5 {
		t.Errorf("%d requests share events, want 5", shared)
	}
}
