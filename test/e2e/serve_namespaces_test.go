package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

func teamPolicy(namespaces string) string {
	return `{name: team, rules: [{verbs: [get, list, watch], apiGroups: [""], resources: ["*"], namespaces: [` + namespaces + `]}, ` +
		`{verbs: [get], nonResourceURLs: [/version, /api, /api/*, /apis, /apis/*, /openapi/*]}]}`
}

// TestServeListsOwnNamespaces has a user whose policy names three of twelve namespaces, and whom
// RBAC allows no list of namespaces. The credential has only the roles that kuberelay rbac prints.
func TestServeListsOwnNamespaces(t *testing.T) {
	restored(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	create := func(name string) {
		t.Helper()
		metadata := map[string]any{"name": name, "labels": map[string]any{"web": fmt.Sprint(strings.HasSuffix(name, "-web"))}}
		check(t, cluster.Create(ctx, "/api/v1/namespaces", map[string]any{"metadata": metadata}))
	}
	remove := func(name string) { // the lab has no controller that finalizes namespaces
		t.Helper()
		var terminating map[string]any
		check(t, cluster.Do(ctx, http.MethodDelete, "/api/v1/namespaces/"+name, nil, &terminating))
		delete(terminating, "spec")
		check(t, cluster.Do(ctx, http.MethodPut, "/api/v1/namespaces/"+name+"/finalize", terminating, nil))
	}
	for name := range strings.FieldsSeq("my-team-a-web team team-a team-a-db team-a-web team-ab team-b team-b-db team-b-web team-c team-c-web web") {
		create(name)
	}
	check(t, cluster.CreateServiceAccount(ctx, "lister"))
	token, err := cluster.ServiceAccountToken(ctx, "lister")
	check(t, err)
	tokenFile := filepath.Join(t.TempDir(), "token")
	check(t, os.WriteFile(tokenFile, []byte(token), 0o600))
	nina := people(t, "nina")[0]
	s := startServe(t, setup{
		credentials: []string{"{name: lister, tokenFile: " + tokenFile + "}"},
		policies:    []string{teamPolicy("team-a, team-a-*")},
		clients:     []string{nina.clientWith("lister", "impersonate: {user: nina}, listNamespaces: allowed, ", "team")},
	})
	r := s.byToken(nina)

	const hint = "try one of these with --namespace: team-a, team-a-*"
	if code, _, body, err := r.request("GET", "/api/v1/namespaces", ""); err != nil || code != http.StatusForbidden || !strings.Contains(string(body), hint) {
		t.Fatalf("without roles: HTTP %d %v %s, want 403 and %q", code, err, body, hint)
	}
	asAdmin(t, s.must("rbac", "--probe-subject=User:prober"), "apply", "-f", "-")
	for _, server := range cluster.Servers {
		awaitCode(ctx, t, server, token, as{}, "GET", "/api/v1/namespaces", http.StatusOK)
	}

	wantListed := func(want string, args ...string) {
		t.Helper()
		var got []string
		for line := range strings.Lines(r.mustKubectl("", append([]string{"get", "namespaces", "--no-headers"}, args...)...)) {
			got = append(got, strings.Fields(line)[0])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("kubectl get namespaces %s: %q, want %q", strings.Join(args, " "), got, want)
		}
	}
	wantListed("team-a team-a-db team-a-web")
	wantListed("team-a team-a-db team-a-web", "--chunk-size=1")
	wantListed("team-a-web", "-l", "web=true")
	wantListed("", "--field-selector=metadata.name=team-b")
	if out, err := r.kubectl("", "auth", "can-i", "list", "namespaces"); err != nil {
		t.Errorf("can-i list namespaces: %q, %v", out, err)
	}
	if _, err := r.kubectl("", "get", "pods", "-A"); err == nil || !strings.Contains(err.Error(), hint) {
		t.Errorf("get pods -A: %v, want %q", err, hint)
	}

	wantCached := informOnNamespaces(ctx, t, s.team, nina.token)
	wantCached("team-a team-a-db team-a-web")
	watch := r.startKubectl("get", "namespaces", "--watch", "--output-watch-events", "--no-headers")
	wantEvents := func(events ...string) {
		t.Helper()
		for _, want := range events {
			select {
			case line := <-watch.lines:
				if !strings.HasPrefix(strings.Join(strings.Fields(line), " "), want+" ") {
					t.Fatalf("kubectl get -w prints %q, want %s; stderr: %s", line, want, watch.errs)
				}
			case <-ctx.Done():
				t.Fatalf("kubectl get -w does not print %s", want)
			}
		}
	}
	wantEvents("ADDED team-a", "ADDED team-a-db", "ADDED team-a-web")
	asAdmin(t, "", "annotate", "namespace", "team-a", "watched=yes")
	wantEvents("MODIFIED team-a") // the lines above came from kubectl's list, before its watch was open
	create("team-d")
	remove("team-a-db")
	wantEvents("MODIFIED team-a-db", "DELETED team-a-db")

	check(t, s.busiest(2).Kill())
	remove("team-c")
	create("team-a-db") // is still in the selector of both watches
	wantEvents("ADDED team-a-db")
	wantCached("team-a team-a-db team-a-web")

	create("team-a-new")
	wantEvents("ERROR Failure Expired kuberelay: the set of namespaces")
	wantCached("team-a team-a-db team-a-new team-a-web")
	wantListed("team-a team-a-db team-a-new team-a-web", "--chunk-size=1")
	remove("team-a-web")
	wantCached("team-a team-a-db team-a-new")

	s.setup.policies = []string{teamPolicy("team-b")}
	s.reload()
	wantCached("team-b")
	s.setup.policies = []string{teamPolicy("nobody-*")}
	s.reload()
	wantCached("")
	wantListed("")
}

// informOnNamespaces runs an informer that reads protobuf. The returned func waits until the
// informer has exactly the given namespaces.
func informOnNamespaces(ctx context.Context, t *testing.T, url, token string) (wantCached func(string)) {
	t.Helper()
	scheme := runtime.NewScheme()
	check(t, corev1.AddToScheme(scheme))
	api, err := rest.RESTClientFor(&rest.Config{
		Host: url, APIPath: "/api", BearerToken: token, CAFile: cluster.CAFile(),
		GroupVersion: &corev1.SchemeGroupVersion, ContentType: runtime.ContentTypeProtobuf,
		NegotiatedSerializer: serializer.NewCodecFactory(scheme).WithoutConversion(),
	})
	check(t, err)
	informer := cache.NewSharedInformer(cache.NewListWatchFromClient(api, "namespaces", metav1.NamespaceAll, fields.Everything()), &corev1.Namespace{}, 0)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		informer.RunWithContext(ctx)
	}()
	t.Cleanup(func() { <-stopped })
	return func(want string) {
		t.Helper()
		tick := time.NewTicker(pollEvery)
		defer tick.Stop()
		for {
			got := strings.Join(slices.Sorted(slices.Values(informer.GetStore().ListKeys())), " ")
			if got == want {
				return
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				t.Fatalf("the informer has %q, want %q", got, want)
			}
		}
	}
}
