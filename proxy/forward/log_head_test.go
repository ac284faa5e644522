package forward_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

func TestTheHeadsOfALogAreReadWithTheLogsIdentity(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/api/v1/namespaces/x/pods/p/log"
		long := strings.Repeat("x", stream.HeadBytes)
		s := testdaemon.NewStreams(t, 1)
		server := s.Servers[0]
		server.RequireToken("own")
		server.Handle(path, fakeapi.Text(http.StatusOK, ""))
		server.Handle(path+"?lines", testdaemon.StaysOpen("text/plain", "a\nb\n"))
		server.Handle(path+"?long", testdaemon.StaysOpen("text/plain", long+long))
		server.Handle(path+"?hangs", testdaemon.StaysOpen("text/plain", ""))
		server.Handle(path+"?fails", fakeapi.Kubelet500())
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path+"?follow=true", nil)
		r.Header.Set("Authorization", "Bearer own")
		gates := testdaemon.Gates(s.Cluster, &accesscontrol.Registry{}, unobserved{})
		source := forward.NewSource(&gates.Admit(httptest.NewRecorder(), r).Request)
		defer source.Close()
		queries := []string{"lines", "long", "empty"}
		source.PrefetchHeads(queries)
		if f := source.Open("follow=true", nil); f != nil {
			t.Fatalf("%+v", f)
		}
		defer source.Reject()
		for _, when := range []string{"with the log", "after its request was freed"} {
			if diff := cmp.Diff([][]byte{[]byte("a\n"), []byte(long), {}}, source.Heads(queries)); diff != "" {
				t.Errorf("%s (-want +got):\n%s", when, diff)
			}
			source.Trim()
		}
		for _, query := range []string{"hangs", "fails"} {
			if got := source.Heads([]string{"lines", query}); got != nil {
				t.Errorf("a head that %s: %q", query, got)
			}
		}
	})
}

// hangingPlugin is a credential whose renewal takes a minute.
type hangingPlugin struct{ forward.Credentials }

func (p hangingPlugin) Lease(ctx context.Context) (*auth.Lease, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(time.Minute):
		return p.Credentials.Lease(ctx)
	}
}

func TestTheHeadsOfALogDoNotWaitLongForACredential(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/api/v1/namespaces/x/pods/p/log"
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle(path, fakeapi.Text(http.StatusOK, "a\n"))
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path+"?follow=true", nil)
		gates := testdaemon.Gates(s.Cluster, &accesscontrol.Registry{}, unobserved{})
		source := forward.NewSource(&gates.Admit(httptest.NewRecorder(), r).Request)
		defer source.Close()
		if f := source.Open("follow=true", nil); f != nil {
			t.Fatalf("%+v", f)
		}
		defer source.Reject()
		s.Cluster.Credentials = hangingPlugin{s.Cluster.Credentials}
		began := time.Now()
		got := source.Heads([]string{"limitBytes=64"})
		if took := time.Since(began); got != nil || took > 1100*time.Millisecond {
			t.Errorf("%q after %v", got, took)
		}
	})
}
