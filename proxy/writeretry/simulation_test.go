//go:build slow

package writeretry_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// event is what happens to one request at a simulated cluster.
type event int

const (
	served     event = iota
	lostBefore       // the server dies before it processes the request
	lostAfter        // it dies before it responds
	truncated        // it dies during its response
	refused          // it responds 429
	replaced         // another client replaces the object, and then the request is served
	events
)

// store is a cluster with one object, whose clock is an hour ahead of kuberelay's.
type store struct {
	mu     sync.Mutex
	script []event // for the next requests; later ones are served
	object *metav1.ObjectMeta

	latency time.Duration
	outages []time.Duration // for which connections are refused after the next requests
	back    time.Time

	requests, writes int
	applied          bool // a write has changed the object
	lostSuccessor    bool // a repeated DELETE has removed another client's object
}

func serverTime() metav1.Time { return metav1.NewTime(time.Now().Add(time.Hour).UTC()) }

func (s *store) dial(context.Context, string, string) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.back) {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		if r, err := http.ReadRequest(bufio.NewReader(server)); err == nil {
			body, _ := io.ReadAll(r.Body)
			<-time.After(70*time.Millisecond + s.latency)
			io.WriteString(server, s.serve(r.Method, body))
		}
	}()
	return client, nil
}

func (s *store) serve(method string, body []byte) (wire string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, code := served, http.StatusTooManyRequests
	if s.requests++; len(s.script) > 0 {
		e, s.script = s.script[0], s.script[1:]
	}
	if len(s.outages) > 0 {
		s.back, s.outages = time.Now().Add(s.outages[0]), s.outages[1:]
	}
	if method != "GET" {
		s.writes++
	}
	if e == replaced {
		s.object = &metav1.ObjectMeta{Name: "a", UID: "successor", CreationTimestamp: serverTime()}
	}
	if e != lostBefore && e != refused {
		code = s.apply(method, body)
	}
	text := []byte(notFound)
	if s.object != nil {
		text, _ = json.Marshal(metav1.PartialObjectMetadata{ObjectMeta: *s.object})
	}
	wire = fmt.Sprintf("HTTP/1.1 %d -\r\nDate: %s\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s",
		code, serverTime().Format(http.TimeFormat), len(text), text)
	switch e {
	case lostBefore, lostAfter:
		return ""
	case truncated:
		return wire[:len(wire)-1]
	default:
		return wire
	}
}

func (s *store) apply(method string, body []byte) (code int) {
	var sent struct {
		Metadata      metav1.ObjectMeta
		Preconditions metav1.Preconditions
	}
	_ = json.Unmarshal(body, &sent) // a GET has no body
	switch uid := sent.Preconditions.UID; {
	case method == "POST" && s.object == nil:
		s.object = &metav1.ObjectMeta{Name: "a", UID: "created", CreationTimestamp: serverTime(), Labels: sent.Metadata.Labels}
	case s.object == nil:
		return http.StatusNotFound
	case method == "GET":
		return http.StatusOK
	case method == "POST", uid != nil && *uid != s.object.UID:
		return http.StatusConflict
	case method == "DELETE":
		s.lostSuccessor, s.object = s.writes > 1 && s.object.UID == "successor", nil
	}
	s.applied = true
	return http.StatusOK
}

// write sends a request for the object through a proxy, and returns the status.
func write(ctx context.Context, c *forward.Cluster, flag bool, method string) int {
	path, body := pods+"/a", `{"metadata":{"name":"a","labels":{"by":"client"}}}`
	switch method {
	case "POST":
		path = pods
	case "DELETE":
		body = ""
	}
	w := httptest.NewRecorder()
	proxy.NewHandler(proxy.Options{
		Name: "proxy", Registry: &accesscontrol.Registry{}, Observer: testdaemon.NoObserver{}, APIPrefix: "/", Cluster: c,
		RetryWrites: &flag,
	}).ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body)))
	return w.Code
}

// TestEverySequenceOfFaults loses a write's first response, and tries all events for the next three requests.
func TestEverySequenceOfFaults(t *testing.T) {
	for _, method := range []string{"POST", "PUT", "DELETE"} {
		for _, first := range []event{lostBefore, lostAfter, truncated} {
			for n := range events * events * events {
				script := []event{first, n % events, n / events % events, n / events / events}
				synctest.Test(t, func(t *testing.T) { checkSequence(t, method, script) })
			}
		}
	}
}

func checkSequence(t *testing.T, method string, script []event) {
	<-time.After(time.Duration(script[3]) * 190 * time.Millisecond) // timestamps are rounded to seconds
	run := func(flag bool) (*store, int) {
		s := &store{script: script}
		if method != "POST" {
			s.object = &metav1.ObjectMeta{Name: "a", UID: "old", CreationTimestamp: serverTime()}
		}
		<-time.After(2 * time.Second)
		return s, write(t.Context(), testdaemon.ClusterOf(t, s.dial, "a.test:80", "b.test:80"), flag, method)
	}
	without, _ := run(false)
	s, code := run(true)
	for violation, found := range map[string]bool{
		"a second request without the flag": without.requests != 1,
		"a third write":                     s.writes > 2,
		"a successor was deleted":           s.lostSuccessor,
		"a success without an effect":       code < 300 && !s.applied,
		"a refusal was passed on":           code >= 300 && code != http.StatusBadGateway,
		"a failure after a single fault":    code >= 300 && script[1] == served && script[2] == served,
	} {
		if found {
			t.Errorf("%s with the events %v, status %d: %s", method, script, code, violation)
		}
	}
}

func TestEveryLostWriteIsRepeatedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &store{script: make([]event, 400)}
		for i := range s.script {
			s.script[i] = lostBefore
		}
		c := testdaemon.ClusterOf(t, s.dial, "a.test:80", "b.test:80")
		var all sync.WaitGroup
		for range 200 {
			all.Go(func() { write(t.Context(), c, true, "PUT") })
		}
		if all.Wait(); s.writes != 400 {
			t.Errorf("200 writes arrived %d times, want 400", s.writes)
		}
	})
}

func TestALostWriteWaitsForAServer(t *testing.T) {
	const s, never = time.Second, time.Hour
	for name, test := range map[string]struct {
		method             string
		outages            []time.Duration // after each request that has arrived
		latency, waitLimit time.Duration
		code               int
		took               time.Duration // at most
	}{
		"an update":                  {"PUT", []time.Duration{20 * s}, 0, never, 200, 30 * s},
		"a DELETE, which reads":      {"DELETE", []time.Duration{20 * s}, 0, never, 200, 30 * s},
		"a create and its read":      {"POST", []time.Duration{3 * s, 11 * s}, 0, never, 201, 30 * s},
		"they share the limit":       {"POST", []time.Duration{20 * s, 20 * s}, 0, never, 502, 31 * s},
		"no server returns":          {"PUT", []time.Duration{never}, 0, never, 502, 31 * s},
		"the client leaves":          {"PUT", []time.Duration{never}, 0, 5 * s, 502, 5 * s},
		"the repeat is still served": {"PUT", []time.Duration{20 * s}, 15 * s, never, 200, 60 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := &store{script: []event{lostAfter}, outages: test.outages, latency: test.latency}
			if test.method != "POST" {
				cluster.object = &metav1.ObjectMeta{Name: "a"}
			}
			c := testdaemon.ClusterOf(t, cluster.dial, "a.test:80")
			ctx, cancel := context.WithTimeout(t.Context(), test.waitLimit)
			defer cancel()
			began := time.Now()
			if code := write(ctx, c, true, test.method); code != test.code || time.Since(began) > test.took || cluster.writes > 2 {
				t.Errorf("%s: %d after %v and %d writes, want %+v", name, code, time.Since(began), cluster.writes, test)
			}
		})
	}
}

func TestALostWriteWaitsInALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &store{script: []event{lostBefore}}
		c := testdaemon.ClusterOf(t, s.dial, "a.test:80")
		u := upstream.New(upstream.Options{ID: "a.test:80", URL: &url.URL{Scheme: "http", Host: "a.test:80"}, Dial: s.dial})
		defer u.Close()
		testdaemon.Owner(c).Explained = &upstream.Outage{States: "all are DOWN"}
		testdaemon.Owner(c).OnRetried = func() {
			c.Pool.Set(nil)
			time.AfterFunc(29*time.Second, func() { c.Pool.Set([]balancer.Member[*upstream.Upstream]{{ID: u.ID, Value: u}}) })
		}
		if code := write(t.Context(), c, true, "POST"); code != 200 || s.writes != 2 {
			t.Errorf("%d after %d writes, want 200 after 2", code, s.writes)
		}
	})
}

// Another cluster lacks the object, so its 404 would confirm a DELETE.
func TestNoRetryReachesAnotherCluster(t *testing.T) {
	for name, options := range map[string]upstream.Options{
		"the kubeconfig was switched": {Origin: "other"},
		"the address is not verified": {VerifyConn: func(context.Context, net.Addr, time.Time) error { return errors.New("no UID") }},
	} {
		for _, method := range []string{"PUT", "DELETE"} {
			synctest.Test(t, func(t *testing.T) {
				own, other := &store{script: []event{lostBefore}}, new(store)
				c := testdaemon.ClusterOf(t, own.dial, "a.test:80")
				options.ID, options.URL, options.Dial = "b.test:80", &url.URL{Scheme: "http", Host: "b.test:80"}, other.dial
				u := upstream.New(options)
				defer u.Close()
				testdaemon.Owner(c).OnRetried = func() { c.Pool.Set([]balancer.Member[*upstream.Upstream]{{ID: u.ID, Value: u}}) }
				if code := write(t.Context(), c, true, method); code != 502 || own.requests != 1 || other.requests != 0 {
					t.Errorf("%s, %s: %d after %d requests to the other cluster", name, method, code, other.requests)
				}
			})
		}
	}
}
