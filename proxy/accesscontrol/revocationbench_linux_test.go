//go:build slow

package accesscontrol_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// BenchmarkRevocations reports the processor's time for a request, from the handler to the API server and back, while
// 10,000 names of all kinds are revoked, as a multiple of the time with none. The two take turns.
func BenchmarkRevocations(b *testing.B) {
	issuer := fakeissuer.Start(b)
	ca := pki.NewAuthority("users")
	chain := []*x509.Certificate{ca.Issue("ann").Certificate, ca.Certificate}
	none := accessOfEachKind(b, issuer)
	many := withRevocations(*none, issuer.URL, ca.Certificate)
	idToken := issuer.IDToken(map[string]any{"sub": "1", "email": "Ann@example.org", "email_verified": true, "groups": []string{"dev"}})
	for _, c := range []struct {
		name, token string
		peer        identify.Peer
		tls         *tls.ConnectionState
	}{
		{name: "token", token: testdaemon.AliceToken},
		{name: "uid", peer: identify.Peer{UID: 42001, UIDKnown: true, Unix: true}},
		{name: "certificate", tls: &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}},
		{name: "id-token", token: idToken},
	} {
		b.Run(c.name, func(b *testing.B) {
			var access atomic.Pointer[accesscontrol.Access]
			h := proxy.NewHandler(proxy.Options{
				Name: "shared", Registry: &accesscontrol.Registry{}, Observer: testdaemon.NoObserver{},
				Shared: &accesscontrol.SharedOptions{
					Access: &access, Cluster: "test", Hosts: []string{"example.com"}, Peer: func(*http.Request) *identify.Peer { return &c.peer },
				},
			})
			r := httptest.NewRequestWithContext(b.Context(), http.MethodGet, "/api/v1/namespaces/x/pods/p", nil)
			r.Body = http.NoBody
			r.TLS = c.tls
			if c.token != "" {
				r.Header.Set("Authorization", "Bearer "+c.token)
			}
			turn := func(a *accesscontrol.Access) time.Duration {
				access.Store(a)
				first := httptest.NewRecorder()
				if h.ServeHTTP(first, r); first.Code != http.StatusOK {
					b.Fatalf("%d %s", first.Code, first.Body)
				}
				w := &testdaemon.Discard{Fields: http.Header{}}
				start := processorTime(b)
				for range requestsInTurn {
					clear(w.Fields)
					h.ServeHTTP(w, r)
				}
				return processorTime(b) - start
			}
			var without, with time.Duration
			for b.Loop() {
				without += turn(none)
				with += turn(many)
			}
			b.ReportMetric(float64(without)/float64(b.N*requestsInTurn), "cpu-ns/request")
			b.ReportMetric(float64(with)/float64(without), "×none")
		})
	}
}

const requestsInTurn = 100

// accessOfEachKind has the clients job, local and ann, and the people of dev.
func accessOfEachKind(b *testing.B, issuer *fakeissuer.Issuer) *accesscontrol.Access {
	b.Helper()
	caFile := filepath.Join(b.TempDir(), "ca.pem")
	if err := os.WriteFile(caFile, issuer.Authority(), 0o600); err != nil {
		b.Fatal(err)
	}
	issuers := identify.NewIssuers(nil)
	b.Cleanup(issuers.Close)
	group := &identify.OIDCMatch{Issuer: issuer.URL, CAFile: caFile, Audience: fakeissuer.ClientID, Claim: "groups", Value: "dev"}
	clients := []identify.Client{
		{Name: "job", Match: []identify.Match{testdaemon.TokenMatch(testdaemon.AliceToken)}},
		{Name: "local", Match: []identify.Match{{UID: new(uint32(42001))}}},
		{Name: "ann", Match: []identify.Match{{Certificate: &identify.CertificateMatch{CommonName: "ann"}}}},
		{Name: "dev", Match: []identify.Match{{OIDC: group}}, People: &identify.People{Claim: "email"}},
	}
	directory, err := identify.NewDirectory(clients, identify.Options{OIDC: issuers})
	if err != nil {
		b.Fatal(err)
	}
	cluster := testdaemon.ClusterAt(b, testdaemon.Canned("HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}"))
	return accessFor(b, cluster.Credentials, func(a *accesscontrol.Access, g *accesscontrol.Grant) {
		g.Cluster = cluster
		a.Directory = directory
		a.Listeners["shared"] = identify.NewAccepted(identify.Methods())
		for _, c := range clients {
			client := &accesscontrol.Client{
				Name: c.Name, Grants: map[string]*accesscontrol.Grant{"test": g},
				Limiter: limit.New(limit.Config{}), Seen: &accesscontrol.Seen{}, Surplus: &accesscontrol.Surplus{},
			}
			if c.People != nil {
				client.People = accesscontrol.NewPeople(client, &accesscontrol.Counts{}, limit.Config{})
			}
			a.Clients[c.Name] = client
		}
	})
}

// withRevocations revokes 10,000 names, of which none refuses the benchmark's callers.
func withRevocations(a accesscontrol.Access, issuer string, ca *x509.Certificate) *accesscontrol.Access {
	a.Revoked.Until = make(map[string]time.Time)
	a.Revoked.Records = make(map[string]revocable.Record)
	for i := range 10_000 {
		user := fmt.Sprint("leaver-", i)
		name := []string{
			user, "dev/" + user + "@example.org", fmt.Sprint("uid:", 50_000+i), fmt.Sprintf("token:%08x", i),
			fmt.Sprintf("certificate:%x", 1<<32+i), identify.NameOfSubject(issuer, user),
			revocable.Cutoff{Holder: revocable.HolderOf(user, ca), Time: time.Now()}.Name().String(),
		}[i%7]
		a.Revoked.Until[name] = time.Time{}
		a.Revoked.Records[name] = a.Directory.Record(name, "")
	}
	reissued := revocable.Cutoff{Holder: revocable.HolderOf("ann", ca), Time: time.Unix(0, 0)}.Name().String()
	a.Revoked.Until[reissued] = time.Time{}
	a.Revoked.Records[reissued] = ""
	a.Revoked.People = a.Directory.Revoked(a.Revoked.Records)
	return &a
}
