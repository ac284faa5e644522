package resume_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/resume"
	"github.com/kuberelay/kuberelay/proxy/stream"
	"github.com/kuberelay/kuberelay/proxy/upstream"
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

// losingServer aborts its first watch after an event with the version 10. Later watches get the version 20, and stay open.
type losingServer struct {
	version int // of its lists
	watches atomic.Int32
}

func (s *losingServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if !r.URL.Query().Has("watch") {
		fmt.Fprintf(w, `{"metadata":{"resourceVersion":"%d"}}`, s.version)
		return
	}
	n := s.watches.Add(1)
	fmt.Fprintf(w, `{"type":"ADDED","object":{"kind":"Pod","apiVersion":"v1","metadata":{"resourceVersion":"%d"}}}`+"\n", 10*min(n, 2))
	_ = http.NewResponseController(w).Flush() // the client may have left
	if n == 1 {
		panic(http.ErrAbortHandler)
	}
	<-r.Context().Done()
}

// watchingClient calls onWrite with each piece of its response.
type watchingClient struct {
	*httptest.ResponseRecorder
	onWrite func(string)
}

func (c watchingClient) Write(p []byte) (int, error) {
	c.onWrite(string(p))
	return len(p), nil
}

// listenerOf returns a single listener whose cluster has one server.
func listenerOf(t *testing.T, api http.Handler) *accesscontrol.Listener {
	server := testnet.HTTPServer(t, api)
	u := upstream.New(upstream.Options{
		ID: "a", URL: &url.URL{Scheme: "http", Host: server.Listener.Addr().String()}, Dial: testnet.Dialer(t),
	})
	t.Cleanup(u.Close)
	pool := balancer.NewPool[*upstream.Upstream](balancer.DefaultConfig(), balancer.Options{})
	pool.Set([]balancer.Member[*upstream.Upstream]{{ID: u.ID, Value: u}})
	c := forward.NewCluster("", pool, new(fakecluster.Owner))
	c.Credentials = anonymousListener{}
	c.Groups = apigroups.New()
	c.Configure(forward.Settings{Streams: stream.Config{Resume: true, Share: stream.ShareOff}, Hedge: c.Settings().Hedge})
	l := &accesscontrol.Listener{
		Registry: new(accesscontrol.Registry), Observer: anonymousListener{}, APIPrefix: "/",
		Cluster: c,
	}
	l.Current = func() *accesscontrol.Listener { return l }
	l.Log = zap.NewNop()
	return l
}

func TestAWatchIsResumedOnlyWithItsPermissionAndAtItsCluster(t *testing.T) {
	unchanged := func(*accesscontrol.Listener) {}
	for name, test := range map[string]struct {
		change  func(*accesscontrol.Listener) // after the first event
		version int
		watches int32
		resumed bool
	}{
		"nothing has changed":             {unchanged, 10, 2, true},
		"etcd was restored from a backup": {unchanged, 9, 2, false},
		"the kubeconfig has a new cluster": {func(l *accesscontrol.Listener) {
			l.Cluster.Upstreams.(*fakecluster.Owner).SetOrigin("other")
		}, 10, 1, false},
		"the listener no longer serves the path": {func(l *accesscontrol.Listener) {
			next := &accesscontrol.Listener{Cluster: l.Cluster, APIPrefix: "/other/"}
			l.Current = func() *accesscontrol.Listener { return next }
		}, 10, 1, false},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			api := &losingServer{version: test.version}
			l := listenerOf(t, api)
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			resumed := false
			client := watchingClient{httptest.NewRecorder(), func(event string) {
				test.change(l)
				if strings.Contains(event, `"resourceVersion":"20"`) {
					resumed = true
					leave()
				}
			}}
			r := l.Admit(client, httptest.NewRequestWithContext(ctx, http.MethodGet, "/api/v1/pods?watch=1&resourceVersion=5", nil))
			resume.NewListener(func() bool { return false }).Open(&r.Request).Serve()
			if got := api.watches.Load(); got != test.watches || resumed != test.resumed {
				t.Errorf("%d watches, resumed: %t; want %d and %t", got, resumed, test.watches, test.resumed)
			}
		})
	}
}
