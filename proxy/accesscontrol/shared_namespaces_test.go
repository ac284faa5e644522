package accesscontrol_test

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

const allNamespaces = "/api/v1/namespaces"

// namespaceCluster is a daemon where bob may list the namespaces of his policy. The cluster has
// team-a, team-a-web and team-b. It answers a selected list with its selector and its user, and
// keeps selected watches open.
type namespaceCluster struct {
	*testdaemon.Shared
	created chan struct{} // closing it sends the watches of all namespaces an event about team-a-new
	watches chan string   // the selectors of the selected watches, as they arrive
}

func startNamespaces(t *testing.T, named string, edits ...func(*config.Configuration)) *namespaceCluster {
	t.Helper()
	c := &namespaceCluster{created: make(chan struct{}), watches: make(chan string, 100)}
	c.Shared = testdaemon.StartShared(t, 2, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Admin.ControlSocket = r.Path("control.sock")
		cfg.Policies[1].Rules[0].Namespaces = strings.Fields(named)
		bob := testdaemon.ClientOf(cfg, "bob")
		bob.Grants[0].ListNamespaces = config.ListNamespacesAllowed
		bob.AllowImpersonation = auth.AllowedImpersonation{Users: []string{"eve"}}
		for _, edit := range edits {
			edit(cfg)
		}
	})
	c.Handle("GET "+allNamespaces, c)
	return c
}

func (c *namespaceCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	selector, watch := r.URL.Query().Get("labelSelector"), r.URL.Query().Has("watch")
	switch {
	case watch && selector != "":
		c.watches <- selector
		testdaemon.StaysOpen("application/json", "").ServeHTTP(w, r)
	case watch:
		fakeapi.Until(c.created, testdaemon.AnswerWith(200, `{"type":"ADDED","object":{"metadata":{"name":"team-a-new","resourceVersion":"101"}}}`)).ServeHTTP(w, r)
	case strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadataList"):
		testdaemon.AnswerWith(200, `{"metadata":{"resourceVersion":"100"},"items":[{"metadata":{"name":"team-a"}},{"metadata":{"name":"team-a-web"}},{"metadata":{"name":"team-b"}}]}`).ServeHTTP(w, r)
	default:
		fakeapi.Text(200, strings.TrimPrefix(selector, "kubernetes.io/metadata.name ")+" as "+r.Header.Get("Impersonate-User")).ServeHTTP(w, r)
	}
}

func (c *namespaceCluster) list(query string, headers ...string) testdaemon.Reply {
	return c.Do("GET", allNamespaces+query, "", append(headers, "Authorization", "Bearer "+testdaemon.BobToken)...)
}

func (c *namespaceCluster) watch() *bufio.Reader {
	c.T.Helper()
	resp, events := c.Relay.Watch(c.T.Context(), allNamespaces+"?watch=true&resourceVersion=100", "Authorization", "Bearer "+testdaemon.BobToken)
	if resp.StatusCode != 200 {
		c.T.Fatalf("the watch got %s", resp.Status)
	}
	return events
}

// wantExpired fails the test unless the rest of a watch is an ERROR event with 410.
func wantExpired(t *testing.T, events io.Reader) {
	t.Helper()
	rest, err := io.ReadAll(events)
	var event struct {
		Type   string
		Object metav1.Status
	}
	if err != nil || json.Unmarshal(rest, &event) != nil || event.Type != "ERROR" || event.Object.Code != 410 || event.Object.Reason != metav1.StatusReasonExpired {
		t.Errorf("the watch ended with %q and %v, want an ERROR event with 410", rest, err)
	}
}

func TestSharedListOfNamespacesIsSelectedAndSentAsTheCredential(t *testing.T) {
	t.Parallel()
	c := startNamespaces(t, "team-a team-a-*")
	for query, want := range map[string]string{
		"":                                     "in (team-a,team-a-web) as ",
		"?labelSelector=a%3Db&labelSelector=c": "in (team-a,team-a-web),a=b as ",
	} {
		if got := c.list(query); got.Body != want {
			t.Errorf("%q: %d %q, want %q", query, got.Code, got.Body, want)
		}
	}
	c.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool {
		return e.RequestURI == allNamespaces && e.ImpersonatedUser == nil && e.Annotations["authorization.k8s.io/reason"] == "listNamespaces with policy read-only"
	})
	if got := c.list("", "Impersonate-User", "eve"); got.Body != "in (team-a,team-a-web) as eve" {
		t.Errorf("with --as: %d %q", got.Code, got.Body)
	}
	for _, request := range []string{"DELETE " + allNamespaces, "DELETE /api/v1/watch/namespaces", "GET " + allNamespaces + "/team-b", "GET /api/v1/pods"} {
		method, path, _ := strings.Cut(request, " ")
		if got := c.Do(method, path, "", "Authorization", "Bearer "+testdaemon.BobToken); got.Code != 403 {
			t.Errorf("%s: %d %s, want 403", request, got.Code, got.Body)
		}
	}
}

func TestSharedListOfNamespacesExplainsFailures(t *testing.T) {
	t.Parallel()
	c := startNamespaces(t, "team-a team-a-*")
	const explained = "does not allow kuberelay's credential to list and watch namespaces; try one of these with --namespace: team-a"
	forbidden := fakeapi.Status(403, metav1.StatusReasonForbidden, "no", 0)
	for _, one := range []struct {
		lookup http.Handler
		code   int
		want   string
	}{
		{fakeapi.Text(200, "no list"), 503, "the lookup of namespaces has failed"},
		{fakeapi.Status(429, metav1.StatusReasonTooManyRequests, "busy", 0), 429, "busy"},
		{fakeapi.Unauthorized(), 502, "refuses a credential"},
		{forbidden, 403, explained + ", team-a-*"},
	} {
		c.Handle("GET "+allNamespaces, one.lookup)
		if got := c.list(""); got.Code != one.code || !strings.Contains(got.Body, one.want) {
			t.Errorf("%d %s, want %d and %q", got.Code, got.Body, one.code, one.want)
		}
	}
	c.Reload(func(cfg *config.Configuration) { cfg.Policies[1].Rules[0].Namespaces = []string{"team-a"} })
	if got := c.list(""); got.Code != 403 || !strings.Contains(got.Header.Get("Warning"), explained) {
		t.Errorf("without patterns: %d and the warning %q", got.Code, got.Header.Get("Warning"))
	}
}

func TestSharedWatchOfNamespacesExpiresWhenItsSetChanges(t *testing.T) {
	t.Parallel()
	created := func(c *namespaceCluster) { close(c.created) }
	for name, one := range map[string]struct {
		edit   func(*config.Configuration)
		change func(*namespaceCluster)
	}{
		"a new namespace":  {func(*config.Configuration) {}, created},
		"without resuming": {testdaemon.EndingStreams, created},
		"a shared watch":   {func(cfg *config.Configuration) { cfg.Clusters[0].Streams.Share = stream.ShareOn }, created},
		"a policy's new set": {func(*config.Configuration) {}, func(c *namespaceCluster) {
			c.Reload(func(cfg *config.Configuration) { cfg.Policies[1].Rules[0].Namespaces = []string{"team-*"} })
		}},
		"a rule for the whole list": {func(*config.Configuration) {}, func(c *namespaceCluster) {
			c.Reload(func(cfg *config.Configuration) { testdaemon.ClientOf(cfg, "bob").Grants[0].Policy = "all" })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startNamespaces(t, "team-a-*", one.edit)
			first, second := c.watch(), c.watch()
			c.Reload(func(cfg *config.Configuration) { cfg.Policies[1].Rules[0].Resources = []string{"pods"} })
			if open := c.OpenOf("bob"); open != 2 {
				t.Fatalf("%d watches are open after a reload that keeps the set, want 2", open)
			}
			one.change(c)
			wantExpired(t, first)
			wantExpired(t, second)
		})
	}
}

func TestSharedResumedWatchOfNamespacesKeepsItsSelector(t *testing.T) {
	t.Parallel()
	c := startNamespaces(t, "team-a-*")
	var once sync.Once
	lose := make(chan struct{})
	c.Handle("GET "+allNamespaces, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		first := false
		if r.URL.Query().Has("labelSelector") {
			once.Do(func() { first = true })
		}
		if !first {
			c.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"type":"MODIFIED","object":{"metadata":{"name":"team-a-web","resourceVersion":"101"}}}`+"\n")
		w.(http.Flusher).Flush()
		fakeapi.Until(lose, fakeapi.RST()).ServeHTTP(w, r)
	}))
	_, events := c.Relay.Watch(t.Context(), allNamespaces+"?watch=true&resourceVersion=99", "Authorization", "Bearer "+testdaemon.BobToken)
	if _, err := events.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	close(lose)
	if got := <-c.watches; got != "kubernetes.io/metadata.name in (team-a-web)" {
		t.Errorf("the watch was resumed with the selector %q", got)
	}
	close(c.created)
	wantExpired(t, events)
}

func TestSharedGrantOnRequestAddsItsNamespaces(t *testing.T) {
	t.Parallel()
	c := startNamespaces(t, "team-a", func(cfg *config.Configuration) {
		cfg.Policies = append(cfg.Policies, policy.Config{Name: "b", Rules: []policy.Rule{
			{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods"}, Namespaces: []string{"*-b"}},
		}})
		bob := testdaemon.ClientOf(cfg, "bob")
		bob.Grants = append(bob.Grants, config.Grant{
			Cluster: "test", Credential: "broker", Policy: "b", ListNamespaces: config.ListNamespacesAllowed, OnRequest: &config.OnRequest{MaxFor: time.Hour},
		})
	})
	if got := c.Do("GET", allNamespaces+"/team-b/pods/web", "", "Authorization", "Bearer "+testdaemon.BobToken); !strings.Contains(got.Body, "kuberelay request b") {
		t.Errorf("before the request: %d %s", got.Code, got.Body)
	}
	events := c.watch()
	if got := askFor(c.Shared, testdaemon.BobToken, `{"reason":"ticket"}`); got.Code >= 300 {
		t.Fatalf("%d %s", got.Code, got.Body)
	}
	wantExpired(t, events)
	if got := c.list(""); got.Body != "in (team-a,team-b) as " {
		t.Errorf("during the grant: %d %q", got.Code, got.Body)
	}
}

func TestSharedReviewsKnowTheListOfNamespaces(t *testing.T) {
	t.Parallel()
	c := startNamespaces(t, "team-a-*")
	c.Handle("POST *", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		testdaemon.AnswerWith(201, `{"status":{"reason":"asked as `+r.Header.Get("Impersonate-User")+`."}}`).ServeHTTP(w, r)
	}))
	for _, one := range []struct{ review, spec, want string }{
		{"access", `{"resourceAttributes":{"verb":"list","resource":"namespaces","namespace":"default"}}`, "asked as ."},
		{"access", `{"resourceAttributes":{"verb":"list","resource":"pods","namespace":"team-a-web"}}`, "asked as bob."},
		{"access", `{"resourceAttributes":{"verb":"list","resource":"pods"}}`, "--namespace: team-a-*"},
		// The API server ignores keys in another case, and so reads a question about pods.
		{"access", `{"resourceAttributes":{"verb":"list","resource":"pods","Resource":"namespaces","namespace":"team-a-web"}}`, "asked as bob."},
		{"rules", `{"namespace":"default"}`, `{"verbs":["list","watch"],"apiGroups":[""],"resources":["namespaces"]}`},
	} {
		got := c.Do("POST", "/apis/authorization.k8s.io/v1/selfsubject"+one.review+"reviews", `{"spec":`+one.spec+`}`,
			"Authorization", "Bearer "+testdaemon.BobToken, "Content-Type", "application/json")
		if !strings.Contains(got.Body, one.want) {
			t.Errorf("%s: %d %s, want %s", one.spec, got.Code, got.Body, one.want)
		}
	}
}

func TestSharedWatchOfNamespacesExpiresAfterAPanic(t *testing.T) {
	c := startNamespaces(t, "team-a-*")
	planted := plant.At(t, "watch of namespaces")
	events := c.watch()
	planted.Await()
	wantExpired(t, events)
}
