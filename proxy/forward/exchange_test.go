package forward_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// served is a Recorder that counts open requests. It also implements Groups for a cluster without API
// groups.
type served struct {
	accesscontrol.Observer
	forward.Groups
	open int
}

func (s *served) Begin(*accesscontrol.Request)               { s.open++ }
func (s *served) End(*accesscontrol.Request)                 { s.open-- }
func (s *served) Lookup(string, string) (group, kind string) { return "", "" }
func (s *served) Aggregated(string, string) bool             { return false }

// net/http recovers from a handler's panic. The request must still leave the registry, or a drain
// would wait forever.
func TestPanicLeavesNothingBehind(t *testing.T) {
	var registry accesscontrol.Registry
	s := &served{}
	c := testdaemon.NewCluster(balancer.NewPool[*upstream.Upstream](balancer.DefaultConfig(), balancer.Options{}))
	c.Credentials = nil // a nil dereference
	c.Groups = s
	h := proxy.NewHandler(proxy.Options{
		Cluster:  c,
		Registry: &registry, Observer: s, APIPrefix: "/",
	})
	func() {
		defer func() {
			if recover() == nil {
				t.Error("no panic")
			}
		}()
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/api", nil))
	}()
	if registry.Len() != 0 || s.open != 0 {
		t.Errorf("%d flights and %d records left open", registry.Len(), s.open)
	}
}

// Between the choice of an upstream and the request to it, the upstream counts the
// request as in flight. Without an end, it would look busy forever.
func TestPanicBeforeAnAttemptFreesTheUpstream(t *testing.T) {
	pool := balancer.NewPool[*upstream.Upstream](balancer.DefaultConfig(), balancer.Options{})
	pool.Set([]balancer.Member[*upstream.Upstream]{{ID: "a"}}) // no Value: a nil dereference
	h := proxy.NewHandler(proxy.Options{
		Cluster:  testdaemon.NewCluster(pool),
		Registry: &accesscontrol.Registry{}, Observer: testdaemon.NoObserver{}, APIPrefix: "/",
	})
	func() {
		defer func() {
			if recover() == nil {
				t.Error("no panic")
			}
		}()
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/api", nil))
	}()
	if s := pool.Status()[0]; s.InFlight != 0 {
		t.Errorf("%d requests are in flight", s.InFlight)
	}
}
