package writeretry_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/upstream"
	"github.com/kuberelay/kuberelay/proxy/writeretry"
)

// anonymousListener has no credential, and observes nothing.
type anonymousListener struct{}

func (anonymousListener) Lease(context.Context) (*auth.Lease, error) { return new(auth.Lease), nil }
func (anonymousListener) Begin(*accesscontrol.Request)               {}
func (anonymousListener) End(*accesscontrol.Request)                 {}
func (anonymousListener) Denied(*http.Request, accesscontrol.Denial) {}

func (anonymousListener) Refused(context.Context, *auth.Lease) (*auth.Lease, error) {
	return nil, auth.ErrNoNewerCredential
}

// losingServer loses the response to its first request, and has an old object named x.
type losingServer struct {
	mu     sync.Mutex
	writes []string // their bodies; guarded by mu
}

func (s *losingServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Method != http.MethodGet {
		body, _ := io.ReadAll(r.Body) // the test compares it
		s.writes = append(s.writes, string(body))
		if len(s.writes) == 1 {
			panic(http.ErrAbortHandler)
		}
	}
	created := time.Now().Add(-24 * time.Hour).Format(time.RFC3339)
	fmt.Fprintf(w, `{"metadata":{"name":"x","uid":"old","creationTimestamp":%q}}`, created)
}

// writesAfterALoss sends a write with --retry-writes to a [losingServer], and returns the bodies that have arrived.
func writesAfterALoss(t *testing.T, r *http.Request) []string {
	api := new(losingServer)
	server := testnet.HTTPServer(t, api)
	u := upstream.New(upstream.Options{
		ID: "a", URL: &url.URL{Scheme: "http", Host: server.Listener.Addr().String()}, Dial: testnet.Dialer(t),
	})
	defer u.Close()
	pool := balancer.NewPool[*upstream.Upstream](balancer.DefaultConfig(), balancer.Options{})
	pool.Set([]balancer.Member[*upstream.Upstream]{{ID: u.ID, Value: u}})
	c := forward.NewCluster("", pool, new(fakecluster.Owner))
	c.Credentials = anonymousListener{}
	c.Groups = apigroups.New()
	l := &accesscontrol.Listener{
		Registry: new(accesscontrol.Registry), Observer: anonymousListener{}, APIPrefix: "/",
		Cluster: c,
	}
	admit := func(w http.ResponseWriter, r *http.Request) *forward.Request { return &l.Admit(w, r).Request }
	l.Current = func() *accesscontrol.Listener { return l }
	l.Log = zap.NewNop()
	l.AfterWrite = writeretry.Retry(admit)
	forward.Serve(admit(httptest.NewRecorder(), r.WithContext(t.Context())))
	api.mu.Lock()
	defer api.mu.Unlock()
	return api.writes
}

func TestALostWriteIsRepeatedOnlyIfItCannotChangeMoreThanTheFirst(t *testing.T) {
	const (
		pods   = "/api/v1/namespaces/a/pods"
		object = `{"metadata":{"name":"x"}}`
		asJSON = "application/json"
	)
	for name, test := range map[string]struct {
		line, contentType, body string
		repeat                  string // its body; empty if there is no repeat
	}{
		"an update is":                   {"PUT " + pods + "/x", asJSON, object, object},
		"so is that of a status":         {"PUT " + pods + "/x/status", asJSON, object, object},
		"but not of another subresource": {"PUT " + pods + "/x/ephemeralcontainers", asJSON, object, ""},
		"nor one at an aggregated API":   {"PUT /apis/example.org/v1/things/x", asJSON, object, ""},
		"a merge patch is":               {"PATCH " + pods + "/x", "application/merge-patch+json", object, object},
		"a JSON patch is not":            {"PATCH " + pods + "/x", "application/json-patch+json", `[{"op":"remove","path":"/a/0"}]`, ""},
		"a create with a name is":        {"POST " + pods, asJSON, object, object},
		"one with generateName is not":   {"POST " + pods, asJSON, `{"metadata":{"name":"x","generateName":"x-"}}`, ""},
		"a DELETE is, for the object that was read": {
			"DELETE " + pods + "/x", asJSON, "{}", `{"preconditions":{"uid":"old"}}`,
		},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			method, path, _ := strings.Cut(test.line, " ")
			r := httptest.NewRequest(method, path, strings.NewReader(test.body))
			r.Header.Set("Content-Type", test.contentType)
			want := []string{test.body}
			if test.repeat != "" {
				want = append(want, test.repeat)
			}
			if got := writesAfterALoss(t, r); !slices.Equal(got, want) {
				t.Errorf("the server got the bodies %q, want %q", got, want)
			}
		})
	}
}
