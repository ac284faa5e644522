package forward_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

func TestAnOwnPostSkipsAServerThatIsDownAndReturnsARefusal(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/api/v1/namespaces/n/serviceaccounts/a/token"
		for down := range 2 { // one of them is the server that is asked first
			s := testdaemon.NewStreams(t, 2)
			s.Servers[down].Down()
			up := s.Servers[1-down]
			up.Handle("POST "+path, fakeapi.Text(http.StatusCreated, "made"), fakeapi.Unauthorized())
			for _, want := range []int{http.StatusCreated, http.StatusUnauthorized} {
				if got, err := s.Cluster.Post(t.Context(), s.Cluster.Credentials, path, []byte("{}")); err != nil ||
					got.Status != want {
					t.Errorf("got %d, %v, want %d", got.Status, err, want)
				}
			}
			if got := up.Requests("POST " + path); len(got) != 2 || got[0].Header.Get("Content-Type") != "application/json" {
				t.Errorf("the server got %+v, want two requests with JSON", got)
			}
		}
	})
}

func TestAnOwnWatchReadsItsBodyAsItArrives(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle("GET /events", fakeapi.Text(http.StatusOK, "one"))
		var read []byte
		got, err := forward.Call{
			Method: http.MethodGet, Path: "/events",
			Header: func(h http.Header, _ *auth.Lease, _ string) { h.Set("Impersonate-User", "alice") },
			Stream: func(body io.Reader) { read, _ = io.ReadAll(body) },
		}.Send(t.Context(), s.Cluster, s.Cluster.Credentials)
		if err != nil || got.Status != http.StatusOK || len(got.Body) > 0 || string(read) != "one" {
			t.Errorf("got %+v, %v, and read %q", got, err, read)
		}
		if user := s.Servers[0].Requests("GET /events")[0].Header.Get("Impersonate-User"); user != "alice" {
			t.Errorf("the watch was sent as %q", user)
		}
	})
}

func TestAuthenticateReturnsTheClustersStatus(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle("GET /api", fakeapi.Text(http.StatusOK, "{}"), fakeapi.Unauthorized())
		for _, want := range []int{http.StatusOK, http.StatusUnauthorized} {
			if got, err := s.Cluster.Authenticate(t.Context(), s.Cluster.Credentials); err != nil || got != want {
				t.Errorf("got %d, %v, want %d", got, err, want)
			}
		}
	})
}
