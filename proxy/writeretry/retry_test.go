package writeretry_test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

const (
	pods     = testdaemon.Pods
	named    = `{"metadata":{"name":"a"}}`
	oldPod   = `{"metadata":{"name":"a","uid":"1","creationTimestamp":"2020-01-01T00:00:00Z"}}`
	newPod   = `{"metadata":{"name":"a","uid":"1","creationTimestamp":"2030-01-01T00:00:00Z"}}`
	notFound = `{"kind":"Status","reason":"NotFound","details":{"name":"a","kind":"pods"}}`
	protobuf = runtime.ContentTypeProtobuf
	retried  = `kuberelay_retries_total{cluster="test",reason="lost_write"}`
)

func withFlag(on bool) func(*config.Configuration) {
	return testdaemon.EditListener(func(l *config.Listener) { l.RetryWrites = &on })
}

// respond is a server whose clock shows the moment at which newPod was created.
func respond(code int, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", "Tue, 01 Jan 2030 00:00:00 GMT")
		fakeapi.Text(code, body).ServeHTTP(w, r)
	})
}

func inProtobuf(message interface{ Marshal() ([]byte, error) }, moreFields string) string {
	raw, _ := message.Marshal()
	envelope, _ := (&runtime.Unknown{Raw: append(raw, moreFields...)}).Marshal()
	return "k8s\x00" + string(envelope)
}

func TestWhichWritesAreCovered(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		request, contentType, body string
		covered                    bool
	}{
		"a PUT":                 {"PUT " + pods + "/a", "", named, true},
		"a large one":           {"PUT " + pods + "/a", "", named + strings.Repeat(" ", 100_000), true},
		"one in CBOR":           {"PUT " + pods + "/a", "application/cbor", "\xa1\x61a\x01", true},
		"an apply":              {"PATCH " + pods + "/a", "application/apply-patch+yaml", "kind: Pod", true},
		"a patch of the status": {"PATCH " + pods + "/a/status", "application/strategic-merge-patch+json", "{}", true},
		"a patch of the scale":  {"PATCH " + pods + "/a/scale", "application/merge-patch+json; charset=utf-8", "{}", true},
		"a create":              {"POST " + pods, "", named, true},
		"a DELETE":              {"DELETE " + pods + "/a", "", "", true},

		"generateName":          {"POST " + pods, "", `{"metadata":{"generateName":"a"}}`, false},
		"a name that is a path": {"POST " + pods, "", `{"metadata":{"name":"../secrets/a"}}`, false},
		"a create in CBOR":      {"POST " + pods, "application/cbor", "\xa1\x68metadata\xa1\x64name\x61a", false},
		"a JSON patch":          {"PATCH " + pods + "/a", "application/json-patch+json", "[]", false},
		"a collection":          {"DELETE " + pods, "", "", false},
		"a PUT of a collection": {"PUT /api/v1/namespaces/pods/pods", "", named, false},
		"an eviction":           {"POST " + pods + "/a/eviction", "", named, false},
		"another subresource":   {"PUT " + pods + "/a/resize", "", named, false},
		"an unknown group":      {"PUT /apis/example.com/v1/widgets/a", "", named, false},
		"a malformed body":      {"PUT " + pods + "/a", "", "{", false},
		"a body above 4 MiB":    {"PUT " + pods + "/a", "", named + strings.Repeat(" ", 4<<20), false},
		"a dry run in the body": {"DELETE " + pods + "/a", "", `{"dryRun":["All"]}`, false},
		"an unknown option":     {"DELETE " + pods + "/a", "", `{"keep":true}`, false},
	} {
		for _, on := range []bool{false, true} {
			testnet.Run(t, fmt.Sprintf("%s, flag %t", name, on), func(t *testing.T) {
				r := testdaemon.Start(t, testdaemon.Servers(t, 1), withFlag(on))
				r.Handle("GET "+pods+"/a", respond(200, oldPod))
				r.Handle(test.request, fakeapi.Hangup(), respond(200, "{}"))
				method, path, _ := strings.Cut(test.request, " ")
				got := r.Do(method, path, test.body, "Content-Type", cmp.Or(test.contentType, "application/json"))
				code, retries := 502, 0
				if on && test.covered {
					code, retries = 200, 1
				}
				if got.Code != code || strings.Contains(got.Body, "--retry-writes") != (test.covered && !on) {
					t.Errorf("got %+v, want %d, and the flag's name only if it would help", got, code)
				}
				for what, n := range map[string]int{
					"repeats": r.Received(test.request) - 1, "warnings": len(got.Header["Warning"]), "counted": r.Metric(retried),
					"log lines": r.Logs.FilterMessageSnippet("a write has lost").Len(),
				} {
					if n != retries {
						t.Errorf("%s: %d, want %d", what, n, retries)
					}
				}
			})
		}
	}
}

func TestARefusedCreateIsReadBack(t *testing.T) {
	t.Parallel()
	secret := func(created int64, data string) string {
		o := metav1.PartialObjectMetadata{Name: "a", Labels: map[string]string{"owner": "helm"}}
		if created > 0 {
			o.UID, o.CreationTimestamp = "1", metav1.Unix(created, 0)
		}
		return inProtobuf(&o, "\x1a\x01"+data)
	}
	const now, asJSON, leases = 1893456000, "application/json", "/apis/coordination.k8s.io/v1/namespaces/x/leases"
	for name, test := range map[string]struct {
		path, contentType, sent, stored string
		refusal, code, reads            int
	}{
		"AlreadyExists":             {pods, asJSON, named, newPod, 409, 201, 1},
		"the quota is used up":      {pods, asJSON, named, newPod, 403, 201, 1},
		"it existed before":         {pods, asJSON, named, oldPod, 409, 502, 1},
		"protobuf":                  {pods, protobuf, secret(0, "x"), secret(now, "x"), 409, 201, 1},
		"other content in protobuf": {pods, protobuf, secret(0, "x"), secret(now, "y"), 409, 502, 1},
		"a Lease":                   {leases, asJSON, named, newPod, 409, 502, 0},
		"--reject-paths":            {"/api/v1/namespaces/x/secrets", asJSON, named, newPod, 409, 502, 0},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			reject := testdaemon.EditListener(func(l *config.Listener) { l.Filter.RejectPaths = []string{"/secrets/"} })
			r := testdaemon.Start(t, testdaemon.Servers(t, 1), withFlag(true), reject)
			r.Handle("POST "+test.path, fakeapi.Hangup(), respond(test.refusal, "{}"))
			r.Handle("GET "+test.path+"/a", respond(200, test.stored))
			got := r.Do("POST", test.path+"?fieldManager=helm", test.sent, "Content-Type", test.contentType)
			if reads := r.Received("GET " + test.path + "/a"); got.Code != test.code || reads != test.reads {
				t.Errorf("got %+v after %d reads, want %d after %d", got, reads, test.code, test.reads)
			}
			if got.Code == 201 && (got.Body != test.stored || got.Header.Get("Content-Type") != test.contentType) {
				t.Errorf("got %+v, want the stored object", got)
			}
			if n := r.Received("POST " + test.path); n != 2 {
				t.Errorf("it was sent %d times, want 2", n)
			}
		})
	}
}

func TestARepeatedDeleteKeepsItsOptions(t *testing.T) {
	t.Parallel()
	const orphan = `{"preconditions":{"uid":"1"},"propagationPolicy":"Orphan"}`
	options := &metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationOrphan)}
	for name, test := range map[string]struct{ query, contentType, body, want string }{
		"in the query":     {"?propagationPolicy=Orphan", "application/json", "", orphan},
		"in JSON":          {"?gracePeriodSeconds=0", "application/json", `{"propagationPolicy":"Orphan"}`, orphan},
		"in protobuf":      {"", protobuf, inProtobuf(options, ""), orphan},
		"the client's UID": {"", "application/json", `{"preconditions":{"uid":"2"}}`, `{"preconditions":{"uid":"2"}}`},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, testdaemon.Servers(t, 1), withFlag(true))
			r.Handle("GET "+pods+"/a", respond(200, oldPod))
			r.Handle("DELETE "+pods+"/a", fakeapi.Hangup(), http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
				body, _ := io.ReadAll(q.Body)
				fmt.Fprint(w, q.Header.Get("Content-Type"), string(body))
			}))
			got := r.Do("DELETE", pods+"/a"+test.query, test.body, "Content-Type", test.contentType)
			if got.Body != "application/json"+test.want {
				t.Errorf("the repeat has %s, want %s", got.Body, test.want)
			}
		})
	}
}

func TestARevokedWriteIsNotRetried(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, c *config.Configuration) { withFlag(true)(c) })
		const put = "PUT " + pods + "/a"
		r.Handle(put, fakeapi.Hangup(), respond(200, "{}"), http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) {
			r.Revoke("alice")
			<-q.Context().Done()
		}))
		for i, code := range []int{200, 502} {
			got := r.Do("PUT", pods+"/a", named, "Authorization", "Bearer "+testdaemon.AliceToken)
			if got.Code != code || r.Received(put) != i+2 || r.Metric(retried) != 1 {
				t.Errorf("got %+v after %d requests, want %d after %d", got, r.Received(put), code, i+2)
			}
		}
	})
}

func TestMaxAttemptsOfOneTurnsRetriesOff(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1), withFlag(true), func(c *config.Configuration) {
			c.Clusters[0].Balancer.Retry.MaxAttempts = 1
		})
		r.Handle("PUT "+pods+"/a", fakeapi.Hangup(), respond(200, "{}"))
		if got := r.Do("PUT", pods+"/a", named); got.Code != 502 {
			t.Errorf("got %+v, want 502", got)
		}
	})
}
