package forward_test

import (
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// TestRetriesOfALostReadAreCounted has the only server reset every connection
// on which it gets a read, with many connections open: the request is sent four
// times, neither until the hold ends nor over each of the connections.
func TestRetriesOfALostReadAreCounted(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		release := make(chan struct{})
		r.Handle("GET /api/v1/nodes", fakeapi.Until(release, fakeapi.Text(200, "fine")))
		var open sync.WaitGroup
		for range 8 {
			open.Go(func() { r.Do("GET", "/api/v1/nodes", "") })
		}
		r.Servers[0].Await("GET /api/v1/nodes", 8)
		close(release)
		open.Wait()
		r.Handle("GET /api/v1/pods", fakeapi.RST())
		got := r.Do("GET", "/api/v1/pods", "")
		if got.Code != 502 || got.Header.Get("Retry-After") != "" {
			t.Errorf("response %+v, want 502 without Retry-After", got)
		}
		// Once over a connection that might just have been closed for idleness,
		// and then three times.
		if n := r.Received("GET /api/v1/pods"); n > 4 {
			t.Errorf("the read was sent %d times, want 4 at most", n)
		}
	})
}

// TestABackends401IsNotRetried has what is behind the API server refuse a
// login: its 401 is not about the cluster's credential.
func TestABackends401IsNotRetried(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		token := newRotatingToken(t, "first")
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), token.use)
		const login = "/api/v1/namespaces/x/services/s/proxy/login"
		r.Handle("POST "+login, fakeapi.Text(http.StatusUnauthorized, "wrong password"))
		token.set("second") // a newer credential could be had
		if got := r.Do("POST", login, "{}"); got.Code != http.StatusUnauthorized || got.Body != "wrong password" {
			t.Errorf("response %+v, want the service's own 401", got)
		}
		if n := r.Received("POST " + login); n != 1 {
			t.Errorf("the login was sent %d times, want once", n)
		}
		// The API server's own 401 is, on such a path as on others.
		r.Handle("POST "+login, fakeapi.Token("third", fakeapi.Text(200, "welcome")))
		r.Handle("GET /api", fakeapi.Token("third", fakeapi.Text(200, "{}")))
		token.set("third")
		if got := r.Do("POST", login, "{}"); got.Code != 200 {
			t.Errorf("response %+v, want the login repeated with the new token", got)
		}
	})
}

// TestWatchIsRetriedWhereAHandshakeHangs has new connections hang before TLS is
// up: nothing was sent, so a watch may go to another server.
func TestWatchIsRetriedWhereAHandshakeHangs(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2))
		r.Handle("GET /api/v1/pods", fakeapi.Text(200, "{}\n"))
		bound := r.Bound()
		r.Servers[bound].SetFault(fakeapi.HangHandshake) // the probe's connection is up already
		if got := r.Do("GET", "/api/v1/pods?watch=true", ""); got.Code != 200 {
			t.Errorf("watch: %+v, want it from the other server", got)
		}
	})
}

// TestSharedSuccessfulRetryHasNoCloseReason has one server break off and the
// other one response: the audit event has two attempts and no close reason.
func TestSharedSuccessfulRetryHasNoCloseReason(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 2)
		const pod = testdaemon.Pods + "/retried"
		var asked atomic.Int32
		broken, fine := fakeapi.RSTEarly(), fakeapi.Text(200, "fine")
		r.Handle("GET "+pod, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if asked.Add(1) == 1 {
				broken.ServeHTTP(w, req)
				return
			}
			fine.ServeHTTP(w, req)
		}))
		if got := r.Do("GET", pod, "", "Authorization", "Bearer "+testdaemon.AliceToken); got.Code != 200 {
			t.Fatalf("response %+v", got)
		}
		e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.RequestURI == pod })
		if e.Annotations["kuberelay/attempts"] != "2" || e.Annotations["kuberelay/close-reason"] != "" {
			t.Errorf("%v, want two attempts and no close reason", e.Annotations)
		}
	})
}
