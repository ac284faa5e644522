package main

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// apiServers are the fake API servers of one cluster.
type apiServers []*fakeapi.Server

func startAPIServers(t testing.TB, n int) (servers apiServers) {
	ca := fakeapi.NewCA(t)
	pod := fakeapi.JSON(http.StatusOK, map[string]any{"kind": "Pod", "apiVersion": "v1"})
	var attempts atomic.Int64
	// The first attempt of each request fails, on any server.
	unlucky := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := pod
		if attempts.Add(1)%2 == 1 {
			answer = fakeapi.Status(http.StatusServiceUnavailable, "ServiceUnavailable", "", 0)
		}
		answer.ServeHTTP(w, r)
	})
	for range n {
		s := fakeapi.New(t, fakeapi.Options{CA: ca})
		s.Handle(pods, http.HandlerFunc(servePods))
		s.Handle(pods+"/a", pod)
		s.Handle(pods+"/unlucky", unlucky)
		servers = append(servers, s)
	}
	return servers
}

// startRefusingServer starts the API server of another cluster, which passes health checks only without a credential.
// It returns the path of a kubeconfig.
func startRefusingServer(t testing.TB) string {
	s := fakeapi.New(t, fakeapi.Options{})
	s.RequireToken("another")
	s.Handle("/readyz", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			fakeapi.Unauthorized().ServeHTTP(w, r)
		}
	}))
	return s.Kubeconfig("check")
}

// servePods answers with an empty list, or with a watch that stays open.
func servePods(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Query().Get("watch") == "" {
		fmt.Fprint(w, `{"kind":"PodList","apiVersion":"v1","metadata":{"resourceVersion":"1"},"items":[]}`)
		return
	}
	fmt.Fprintln(w, `{"type":"BOOKMARK","object":{"kind":"Pod","apiVersion":"v1","metadata":{"resourceVersion":"1"}}}`)
	_ = http.NewResponseController(w).Flush() // the client may be gone
	<-r.Context().Done()
}

// others are the URLs of all but the first.
func (a apiServers) others() string {
	var urls []string
	for _, s := range a[1:] {
		urls = append(urls, fmt.Sprintf("%q", s.URL))
	}
	return strings.Join(urls, ", ")
}

// killBusiest ends the server that has had the most requests for pods, as kill -9 does.
func (a apiServers) killBusiest() {
	slices.MaxFunc(a, func(x, y *fakeapi.Server) int { return len(x.Requests(pods)) - len(y.Requests(pods)) }).Down()
}
