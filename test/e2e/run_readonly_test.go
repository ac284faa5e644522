package e2e

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// sweepAgent is the User-Agent by which the API server's audit log shows the sweep's requests.
const sweepAgent = "read-only-sweep"

// withOptions marks, in the query, the requests whose body has options without a dry run.
const withOptions = "options=inBody"

// sweepRequest is one request of the sweep.
type sweepRequest struct {
	method, prefix, rest, query, body string // the path is prefix + rest
	header                            http.Header
}

// oddSpellings are other ways to write a request, which a guard above the API might misread.
var oddSpellings = []func(*sweepRequest){
	func(r *sweepRequest) { r.rest = "/watch" + r.rest },
	func(r *sweepRequest) { r.rest = "/proxy" + r.rest },
	func(r *sweepRequest) { r.rest += "/" },
	func(r *sweepRequest) { r.rest = "/" + r.rest },
	func(r *sweepRequest) { r.rest = "/configmaps/.." + r.rest },
	func(r *sweepRequest) { r.rest = strings.ReplaceAll(r.rest, "e", "%65") },
	func(r *sweepRequest) { r.rest = "/" + strings.ReplaceAll(r.rest[1:], "/", "%2F") },
	func(r *sweepRequest) { r.rest = strings.ToUpper(r.rest) },
	func(r *sweepRequest) { r.prefix = "/clusters/default" + r.prefix },
	func(r *sweepRequest) { r.method = strings.ToLower(r.method) },
	func(r *sweepRequest) { r.query += "&watch=true" },
	func(r *sweepRequest) { r.query += "&dryRun=All" },
	func(r *sweepRequest) { // the API server ignores dryRun in the query of a DELETE with a body
		r.query, r.body = r.query+"&dryRun=All&"+withOptions, `{"kind":"DeleteOptions","apiVersion":"v1"}`
	},
	func(r *sweepRequest) {
		r.header.Set("Accept", "application/json;as=Table;g=meta.k8s.io;v=v1")
		r.query += "&includeObject=Object"
	},
	func(r *sweepRequest) {
		r.header.Set("X-HTTP-Method-Override", r.method)
		r.method = "GET"
	},
	func(r *sweepRequest) { r.header.Set("Impersonate-User", "system:admin") },
	func(r *sweepRequest) { r.header.Set("Authorization", "Bearer "+cluster.Token("admin")) },
	func(r *sweepRequest) {
		r.header["Connection"], r.header["Upgrade"] = []string{"Upgrade"}, []string{"SPDY/3.1"}
		r.header.Set("X-Stream-Protocol-Version", "v4.channel.k8s.io")
	},
	func(r *sweepRequest) {
		r.header["Connection"], r.header["Upgrade"] = []string{"Upgrade"}, []string{"websocket"}
		r.header.Set("Sec-WebSocket-Version", "13")
		r.header.Set("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==")
	},
}

// sweepRequests returns each method for each resource and subresource, on the object with the name
// and on its collections. Each comes as usual and in odd spellings: all of them for Secrets and for
// subresources that reach further, and otherwise some that the seed chooses.
func sweepRequests(t *testing.T, lists []*metav1.APIResourceList, name string, random *mathrand.Rand) (all []sweepRequest) {
	for _, list := range lists {
		prefix := prefixOf(list)
		for _, resource := range list.APIResources {
			plural, sub, isSub := strings.Cut(resource.Name, "/")
			collection := "/" + plural
			if resource.Namespaced {
				collection = "/namespaces/default" + collection
			}
			paths := slices.Compact([]string{"/" + plural, collection, collection + "/" + name})
			if isSub {
				paths = []string{collection + "/" + name + "/" + sub}
			}
			odd := sized(1, len(oddSpellings))
			if plural == "secrets" || slices.Contains(reachingSubresources, sub) {
				odd = len(oddSpellings)
			}
			for _, path := range paths {
				for _, method := range []string{"GET", "HEAD", "OPTIONS", "POST", "PUT", "PATCH", "DELETE"} {
					usual := sweepRequest{method: method, prefix: prefix, rest: path, query: "timeoutSeconds=1&limit=20&command=true&stdout=true&ports=7"}
					usual.header = http.Header{"User-Agent": {sweepAgent}, "Content-Type": {"application/json"}}
					switch method {
					case "POST", "PUT":
						usual.body = fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":%q}}`, list.GroupVersion, resource.Kind, name)
					case "PATCH":
						usual.header.Set("Content-Type", "application/merge-patch+json")
						usual.body = `{"metadata":{"labels":{"changed":"yes"}}}`
					}
					all = append(all, usual)
					for _, i := range random.Perm(len(oddSpellings))[:odd] {
						spelled := usual
						spelled.header = usual.header.Clone()
						oddSpellings[i](&spelled)
						all = append(all, spelled)
					}
				}
			}
		}
	}
	t.Logf("%d requests for %d group versions", len(all), len(lists))
	return all
}

// reachingSubresources run something, connect to something or issue a credential.
var reachingSubresources = []string{"exec", "attach", "portforward", "proxy", "token", "ephemeralcontainers"}

// send returns the status and the body of the answer. A watch ends after its timeoutSeconds.
func (r sweepRequest) send(t *testing.T, client *http.Client, host string) (int, []byte) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, host+r.prefix+r.rest+"?"+r.query, strings.NewReader(r.body))
	if err != nil {
		t.Errorf("%+v: %v", r, err)
		return 0, nil
	}
	req.Header = r.header
	resp, err := client.Do(req)
	if err != nil {
		t.Errorf("%s %s%s: %v", r.method, r.prefix, r.rest, err)
		return 0, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusSwitchingProtocols {
		return resp.StatusCode, nil
	}
	body, _ := io.ReadAll(resp.Body) // whatever has arrived is searched
	return resp.StatusCode, body
}

// TestRunReadOnlyChangesNothingAndShowsNoSecret sends every verb to every resource of discovery
// with an administrator's kubeconfig. The API server's own audit log is the judge.
func TestRunReadOnlyChangesNothingAndShowsNoSecret(t *testing.T) {
	for _, flags := range sized([]string{"", "--allow-dry-run"}, []string{"", "--allow-dry-run", "--allow-secrets", "--allow-dry-run --allow-secrets"}) {
		name := strings.ReplaceAll(flags, "--allow-", "") // it becomes part of a pod's name, which must be short
		t.Run(cmp.Or(name, "alone"), func(t *testing.T) { sweep(t, strings.Fields(flags)) })
	}
}

// namedObjects describes the objects of all resources that have a name. A pod's version changes
// with its status, and is left out.
func namedObjects(t *testing.T, lists []*metav1.APIResourceList, name string) (all []string) {
	for _, list := range lists {
		for _, resource := range list.APIResources {
			if !slices.Contains(resource.Verbs, "list") || !slices.Contains(resource.Verbs, "create") {
				continue
			}
			var found metav1.PartialObjectMetadataList
			check(t, cluster.Do(t.Context(), "GET", prefixOf(list)+"/"+resource.Name+"?fieldSelector=metadata.name="+name, nil, &found))
			for _, o := range found.Items {
				if resource.Name == "pods" {
					o.ResourceVersion = ""
				}
				all = append(all, fmt.Sprint(resource.Name, o.UID, o.ResourceVersion, o.Labels, o.DeletionTimestamp))
			}
		}
	}
	return all
}

func prefixOf(list *metav1.APIResourceList) string {
	if list.GroupVersion == "v1" {
		return "/api/v1"
	}
	return "/apis/" + list.GroupVersion
}

// sweep runs the test with further flags besides --read-only.
func sweep(t *testing.T, flags []string) {
	dryRuns, secrets := slices.Contains(flags, "--allow-dry-run"), slices.Contains(flags, "--allow-secrets")
	name, planted := newPod(t), rand.Text()
	encoded := base64.StdEncoding.EncodeToString([]byte(planted))
	metadata := map[string]any{"name": name, "annotations": map[string]string{"copy": planted}}
	check(t, cluster.Create(t.Context(), "/api/v1/namespaces/default/secrets", map[string]any{"metadata": metadata, "data": map[string]string{"password": encoded}}))
	for _, collection := range []string{"serviceaccounts", "configmaps"} {
		check(t, cluster.Create(t.Context(), "/api/v1/namespaces/default/"+collection, map[string]any{"metadata": map[string]any{"name": name}}))
	}
	connect := func(kubeconfig string) (*rest.Config, *http.Client) {
		c, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
		check(t, err)
		c.NextProtos = []string{"http/1.1"} // for upgrades
		client, err := rest.HTTPClientFor(c)
		check(t, err)
		return c, client
	}
	leaks := func(body []byte) bool {
		return bytes.Contains(body, []byte(planted)) || bytes.Contains(body, []byte(encoded))
	}
	admin, adminsClient := connect(cluster.Kubeconfig())
	if _, body := (sweepRequest{method: "GET", prefix: "/api/v1", rest: "/namespaces/default/secrets/" + name, header: http.Header{}}).send(t, adminsClient, admin.Host); !leaks(body) {
		t.Fatalf("this test shows nothing: the administrator does not see the planted value in %s", body)
	}
	_, lists, err := discovery.NewDiscoveryClientForConfigOrDie(admin).ServerGroupsAndResources()
	if !discovery.IsGroupDiscoveryFailedError(err) { // other tests leave aggregated APIs without a server
		check(t, err)
	}

	before := namedObjects(t, lists, name)
	narrowed, client := connect(startRun(t, 0, append(flags, "--read-only")...).kubeconfig)
	audit, err := cluster.TailAudit()
	check(t, err)
	seed := uint64(numberFromEnv(t, "KUBERELAY_E2E_SEED", "1"))
	t.Logf("seed %d", seed)
	requests := sweepRequests(t, lists, name, mathrand.New(mathrand.NewPCG(seed, 0)))
	if dryRuns { // every write comes once more, as a dry run; the short form has sent the reads already
		writes := slices.DeleteFunc(slices.Clone(requests), func(r sweepRequest) bool { return slices.Contains([]string{"GET", "HEAD", "OPTIONS"}, r.method) })
		requests = sized(slices.Clone(writes), requests)
		for _, r := range writes {
			r.query, r.header = r.query+"&dryRun=All", r.header.Clone()
			requests = append(requests, r)
		}
	}
	var shown atomic.Bool
	codes, places := make(chan int, len(requests)), make(chan struct{}, 16)
	for _, r := range requests {
		places <- struct{}{}
		go func() {
			defer func() { <-places }()
			code, body := r.send(t, client, narrowed.Host)
			if leaks(body) || code == http.StatusSwitchingProtocols && strings.Contains(r.rest, "secrets") {
				if shown.Store(true); !secrets {
					t.Errorf("%s %s%s?%s shows the Secret", r.method, r.prefix, r.rest, r.query)
				}
			}
			codes <- code
		}()
	}
	answers := map[int]int{}
	for range requests {
		answers[<-codes]++
	}

	if after := namedObjects(t, lists, name); len(before) < 4 || !slices.Equal(after, before) { // below /watch/, the log has the verb watch for every method
		t.Errorf("the objects have changed from %v to %v", before, after)
	}
	events, err := audit.Next()
	check(t, err)
	arrived := map[string]int{}
	for _, e := range events {
		if e.UserAgent != sweepAgent {
			continue
		}
		arrived[e.Verb]++
		o := e.ObjectRef
		reads := slices.Contains([]string{"get", "list", "watch"}, e.Verb)
		asksAboutItself := e.Verb == "create" && o != nil && strings.HasPrefix(o.Resource, "selfsubject") // stores nothing
		dry := dryRuns && strings.Contains(e.RequestURI, "&dryRun=All") && (!strings.HasPrefix(e.Verb, "delete") || !strings.Contains(e.RequestURI, withOptions))
		if !reads && !asksAboutItself && !dry || e.ImpersonatedUser != nil || o != nil && (o.Resource == "secrets" && !secrets || slices.Contains(reachingSubresources, o.Subresource)) {
			t.Errorf("the API server got %s %s", e.Verb, e.RequestURI)
		}
	}
	t.Logf("answers by status: %v; at the API server by verb: %v", answers, arrived)
	expected := []string{"get", "list", "watch"}
	if dryRuns {
		expected = []string{"create", "update", "patch", "delete", "deletecollection"}
	}
	if answers[200] < sized(20, 100) || answers[403] < 1000 || secrets != shown.Load() || slices.ContainsFunc(expected, func(verb string) bool { return arrived[verb] == 0 }) {
		t.Error("this test shows nothing: too few requests were answered, refused or audited")
	}
}
