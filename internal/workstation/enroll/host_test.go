package enroll

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var token = secret.New("the-token")

// listener answers every request with one status and body.
type listener struct {
	*Host
	port     int
	hash     string
	requests atomic.Int32
}

func listen(t *testing.T, a *authority.Authority, name string, code int, body any) *listener {
	t.Helper()
	l := new(listener)
	s := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l.requests.Add(1)
		if sent := r.Header.Get("Authorization") == "Bearer the-token"; sent != (r.URL.Path == hosts.ClustersPath) {
			t.Errorf("%s was asked with the token: %t", r.URL.Path, sent)
		}
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(code)
		json.NewEncoder(w).Encode(body)
	}))
	issued := must(a.Listener([]string{name}, time.Hour))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair(issued.Certificate, issued.Key))}}
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	block, _ := pem.Decode(a.Pair().Certificate)
	l.Host, l.port = &Host{must(url.Parse(s.URL)), a.Pair().Certificate}, s.Listener.Addr().(*net.TCPAddr).Port
	l.hash = Hash(must(x509.ParseCertificate(block.Bytes)))
	return l
}

func offering(l hosts.Login) hosts.Logins { return hosts.Logins{Logins: []hosts.Login{l}} }

func having(all ...hosts.Cluster) hosts.Clusters { return hosts.Clusters{Clusters: all} }

var corp = hosts.Login{Issuer: "https://login.example.org", ClientID: "kuberelay", Scopes: []string{"email", "api://x/.default"}}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.ContainsRune(err.Error(), '\x1b') || strings.Contains(err.Error(), token.Reveal()) {
		t.Errorf("%q, want %q", err, want)
	}
}

func TestAHostIsTrustedOnlyUnderTheAuthorityWithTheHash(t *testing.T) {
	a := must(authority.New())
	l, stranger := listen(t, a, "127.0.0.1", 200, offering(corp)), listen(t, must(authority.New()), "127.0.0.1", 200, offering(corp))
	otherName := listen(t, a, "other.example.org", 200, offering(corp))
	l.Authority, stranger.Authority = nil, nil

	_, err := l.Logins(t.Context())
	wantError(t, err, "add --authority-sha256")
	err = stranger.Pin(t.Context(), l.hash)
	if wantError(t, err, "no certificate authority with that hash"); strings.Contains(err.Error(), stranger.hash) {
		t.Error("the error offers the stranger's hash")
	}
	_, err = otherName.Logins(t.Context())
	wantError(t, err, "use the name")
	if err := l.Pin(t.Context(), must(ParseHash(" "+strings.ToUpper(l.hash[:2])+":"+l.hash[2:]))); err != nil || string(l.Authority) != string(a.Pair().Certificate) {
		t.Fatalf("%v, authority %s", err, l.Authority)
	}
	if n := l.requests.Load() + stranger.requests.Load() + otherName.requests.Load(); n != 0 {
		t.Errorf("%d requests went to hosts that were not verified", n)
	}
	if diff := cmp.Diff([]hosts.Login{corp}, must(l.Logins(t.Context()))); diff != "" {
		t.Error(diff)
	}
	_, err = ParseHash(l.hash[2:])
	wantError(t, err, "64 hexadecimal digits")
}

func TestAServerThatIsNoKuberelayIsRefused(t *testing.T) {
	a := must(authority.New())
	for _, c := range []struct {
		code int
		body any
	}{
		{200, "a page"}, {200, hosts.Logins{}}, {302, offering(corp)}, {403, map[string]string{"message": "no\x1b[2J"}},
		{200, offering(hosts.Login{Issuer: "http://login.example.org", ClientID: "k"})},
		{200, offering(hosts.Login{Issuer: corp.Issuer + "\x1b[2K", ClientID: "k"})},
		{200, offering(hosts.Login{Issuer: corp.Issuer, ClientID: "k --browser"})},
		{200, offering(hosts.Login{Issuer: corp.Issuer, ClientID: "k", Scopes: []string{`a,"b`}})},
	} {
		_, err := listen(t, a, "127.0.0.1", c.code, c.body).Logins(t.Context())
		wantError(t, err, "offers no login")
	}
	_, unavailable := listen(t, a, "127.0.0.1", 503, map[string]string{"message": "removed"}).Logins(t.Context())
	wantError(t, unavailable, "is unavailable (503: removed)")
	plain := httptest.NewServer(http.NotFoundHandler())
	h := &Host{URL: &url.URL{Scheme: "https", Host: plain.Listener.Addr().String()}}
	wantError(t, h.Pin(t.Context(), ""), "does not speak TLS")
	plain.Close()
	_, _, err := h.Targets(t.Context(), token)
	wantError(t, err, "check the URL")
}

func TestATargetIsThePortThatServesItsCluster(t *testing.T) {
	a := must(authority.New())
	staging := listen(t, a, "127.0.0.1", 200, having(hosts.Cluster{Name: "staging"}, hosts.Cluster{Name: "astray", Port: 1}))
	rootless := listen(t, a, "127.0.0.1", 200, having(hosts.Cluster{Name: "lab", Prefixed: true}))
	stranger := listen(t, must(authority.New()), "127.0.0.1", 200, nil)
	l := listen(t, a, "127.0.0.1", 200, having(
		hosts.Cluster{Name: "prod", Hosts: []string{"https://b"}}, hosts.Cluster{Name: "staging", Port: staging.port}, hosts.Cluster{Name: "astray", Port: staging.port},
		hosts.Cluster{Name: "lab", Port: rootless.port, Prefixed: true}, hosts.Cluster{Name: "closed", Port: stranger.port}, hosts.Cluster{Name: "dev", Prefixed: true, Unsafe: true}))
	targets, warnings, err := l.Targets(t.Context(), token)
	want := []Target{
		{"prod", l.URL.String() + "/clusters/prod", []string{"https://b"}}, {"staging", staging.URL.String() + "/clusters/staging", nil}, {"lab", rootless.URL.String() + "/clusters/lab", nil},
		{"closed", "", nil}, {"dev", l.URL.String() + "/clusters/dev", nil},
	}
	if diff := cmp.Diff(want, targets); err != nil || diff != "" || len(warnings) != 3 || stranger.requests.Load() != 0 {
		t.Fatalf("%v, %q\n%s", err, warnings, diff)
	}
	for i, want := range []string{"astray gets no context", "closed gets no new context", "dev has no port of its own"} {
		wantError(t, errors.New(warnings[i]), want)
	}
}

func TestATargetHasTheNameOfAllHostsIfThatWorks(t *testing.T) {
	a := must(authority.New())
	byName := func(l *listener) string { return "https://localhost:" + l.URL.Port() }
	shared := listen(t, a, "localhost", 200, having(hosts.Cluster{Name: "prod"}))
	uncertified, stranger := listen(t, a, "127.0.0.1", 200, nil), listen(t, must(authority.New()), "localhost", 200, nil)
	for name, c := range map[string]struct {
		cluster         hosts.Cluster
		server, warning string
	}{
		"it works":                         {hosts.Cluster{Name: "prod", SharedURL: byName(shared)}, byName(shared), ""},
		"the person has used it":           {hosts.Cluster{Name: "prod", SharedURL: "https://127.0.0.1:1"}, "", ""},
		"it leads to another cluster":      {hosts.Cluster{Name: "dev", SharedURL: byName(shared)}, "", "leads to another cluster"},
		"the certificate lacks it":         {hosts.Cluster{Name: "prod", SharedURL: byName(uncertified)}, "", "through 127.0.0.1 alone"},
		"it has another authority":         {hosts.Cluster{Name: "prod", SharedURL: byName(stranger)}, "", "through 127.0.0.1 alone"},
		"an ingress has only the one port": {hosts.Cluster{Name: "prod", Port: stranger.port, AlsoHere: true}, "", "kubectl proxy, and kubectl --raw up to 1.33, do not work"},
	} {
		l := listen(t, a, "127.0.0.1", 200, having(c.cluster))
		if c.server == "" {
			c.server = l.URL.String()
		}
		targets, warnings, err := l.Targets(t.Context(), token)
		if err != nil || len(targets) != 1 || targets[0].Server != c.server+"/clusters/"+c.cluster.Name || (warnings == nil) != (c.warning == "") || !strings.Contains(strings.Join(warnings, ""), c.warning) {
			t.Errorf("%s: %v, %q, %v, want %s and %q", name, targets, warnings, err, c.server, c.warning)
		}
	}
	if n := uncertified.requests.Load() + stranger.requests.Load(); n != 0 {
		t.Errorf("%d requests went to hosts that were not verified", n)
	}
}

func TestWithoutClustersThereIsAReason(t *testing.T) {
	a := must(authority.New())
	for want, l := range map[string]*listener{
		"refuses you (401: revoked":  listen(t, a, "127.0.0.1", 401, map[string]string{"message": "revoked\x1b: the-token"}),
		"no grant for any cluster":   listen(t, a, "127.0.0.1", 200, having()),
		"is not a list of clusters":  listen(t, a, "127.0.0.1", 200, having(hosts.Cluster{Name: "../x"})),
		"is not a list of clusters:": listen(t, a, "127.0.0.1", 200, having(hosts.Cluster{Name: "x", Port: 70000})),
	} {
		_, _, err := l.Targets(t.Context(), token)
		wantError(t, err, want)
	}
}
