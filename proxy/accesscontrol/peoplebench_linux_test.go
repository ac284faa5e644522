//go:build slow

package accesscontrol_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// BenchmarkPeople is what a request costs, from the handler to the API server and back, when
// it comes from one of 10 people of an issuer, and of 10,000, who call in turn. It also reports
// how much memory each of them takes, and the processor's time, which other programs hardly
// change, with that as a multiple of the time with 10.
func BenchmarkPeople(b *testing.B) {
	var ofTen float64
	for _, n := range []int{10, 10_000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			requests, h, access := everybody(b, n)
			w := &testdaemon.Discard{Fields: http.Header{}}
			first := httptest.NewRecorder()
			if h.ServeHTTP(first, requests[0]); first.Code != http.StatusOK {
				b.Fatalf("%d %s", first.Code, first.Body)
			}
			before := heap()
			for _, r := range requests {
				h.ServeHTTP(w, r)
			}
			each := float64(heap()-before) / float64(n)
			if got := len(access.Clients["dev"].People.All()); got != n {
				b.Fatalf("%d people are known, want %d", got, n)
			}
			b.ReportAllocs()
			next, start := 0, processorTime(b)
			for b.Loop() {
				clear(w.Fields)
				h.ServeHTTP(w, requests[next%n])
				next++
			}
			took := float64(processorTime(b)-start) / float64(next)
			if ofTen == 0 {
				ofTen = took
			}
			b.ReportMetric(took, "cpu-ns/op")
			b.ReportMetric(took/ofTen, "×10-people")
			b.ReportMetric(each, "B/person")
		})
	}
}

// processorTime returns how long this process has used the processors.
func processorTime(b *testing.B) time.Duration {
	b.Helper()
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// heap returns the bytes that are in use.
func heap() int64 {
	runtime.GC()
	runtime.GC() // for what finalizers and pools held
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// everybody returns a request of each of n people, and the handler of a listener that knows
// them as the client dev, with its access rules.
func everybody(b *testing.B, n int) ([]*http.Request, *proxy.Handler, *accesscontrol.Access) {
	b.Helper()
	issuer := fakeissuer.Start(b)
	caFile := filepath.Join(b.TempDir(), "ca.pem")
	if err := os.WriteFile(caFile, issuer.Authority(), 0o600); err != nil {
		b.Fatal(err)
	}
	issuers := identify.NewIssuers(nil)
	b.Cleanup(issuers.Close)
	directory, err := identify.NewDirectory([]identify.Client{{
		Name: "dev", People: &identify.People{Claim: "email", Prefix: "corp:"},
		Match: []identify.Match{{OIDC: &identify.OIDCMatch{Issuer: issuer.URL, CAFile: caFile, Audience: fakeissuer.ClientID, Claim: "groups", Value: "dev"}}},
	}}, identify.Options{OIDC: issuers})
	if err != nil {
		b.Fatal(err)
	}
	cluster := testdaemon.ClusterAt(b, testdaemon.Canned("HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}"))
	var access atomic.Pointer[accesscontrol.Access]
	access.Store(accessFor(b, cluster.Credentials, func(a *accesscontrol.Access, g *accesscontrol.Grant) {
		g.Cluster, g.People = cluster, &accesscontrol.PersonAs{
			Template: &header.Template{User: header.User{User: header.PersonMark}, GroupPrefix: "corp:", AllowGroups: []string{"team-*"}}, Claim: "groups",
		}
		unlimited := limit.Config{}
		team := &accesscontrol.Client{Name: "dev", Grants: map[string]*accesscontrol.Grant{"test": g}, Limiter: limit.New(unlimited), Seen: &accesscontrol.Seen{}, Surplus: &accesscontrol.Surplus{}}
		team.People = accesscontrol.NewPeople(team, &accesscontrol.Counts{}, unlimited)
		a.Directory, a.Clients = directory, map[string]*accesscontrol.Client{"dev": team}
		a.Listeners["shared"] = identify.NewAccepted([]identify.Method{identify.OIDC})
	}))
	h := proxy.NewHandler(proxy.Options{Name: "shared", Registry: &accesscontrol.Registry{}, Observer: testdaemon.NoObserver{}, Shared: &accesscontrol.SharedOptions{
		Access: &access, Cluster: "test", Hosts: []string{"example.com"}, Peer: func(*http.Request) *identify.Peer { return &identify.Peer{} },
	}})
	requests := make([]*http.Request, n)
	for i := range requests {
		r := httptest.NewRequestWithContext(b.Context(), http.MethodGet, "/api/v1/namespaces/x/pods/p", nil)
		r.Body = http.NoBody
		r.Header.Set("Authorization", "Bearer "+issuer.IDToken(map[string]any{
			"sub": strconv.Itoa(i), "email": fmt.Sprintf("ann-%d@example.org", i), "email_verified": true, "groups": []string{"dev", "team-a", "team-b"},
		}))
		requests[i] = r
	}
	return requests, h, access.Load()
}
