package upstream

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// leaseFor returns the lease of a credential with a user's client certificate.
func leaseFor(t *testing.T, ca *fakeapi.CA, user string) *auth.Lease {
	t.Helper()
	dir := t.TempDir()
	files := &auth.CertificateFiles{CertFile: filepath.Join(dir, "cert"), KeyFile: filepath.Join(dir, "key")}
	cert, key := ca.ClientCertificate(t, user)
	for name, content := range map[string][]byte{files.CertFile: cert, files.KeyFile: key} {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c, err := auth.OpenCredential(auth.CredentialOptions{Config: auth.CredentialConfig{Name: user, ClientCertificate: files}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	lease, err := c.Lease(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return lease
}

// server is an API server and an upstream for it.
func server(t *testing.T) (*fakeapi.Server, *fakeapi.CA, *Upstream) {
	t.Helper()
	ca := fakeapi.NewCA(t)
	s := fakeapi.New(t, fakeapi.Options{CA: ca})
	s.Handle("GET /", fakeapi.Text(http.StatusOK, "ok"))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(s.CAPEM)
	at, err := url.Parse(s.URL + "/base/")
	if err != nil {
		t.Fatal(err)
	}
	u := New(Options{Cluster: "c", ID: s.Addr, URL: at, Generation: 7, TLS: &tls.Config{RootCAs: roots}, Dial: httpclient.NewDialer().DialContext})
	t.Cleanup(u.Close)
	return s, ca, u
}

// ask sends a request and returns what the server has seen of it.
func ask(t *testing.T, s *fakeapi.Server, c *Connections, path string) fakeapi.Request {
	t.Helper()
	resp, err := c.Do(t.Context(), &httpclient.Request{Method: http.MethodGet, Target: path, Host: s.Addr, Header: http.Header{}})
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	seen := s.AwaitDone("GET "+path, 1)
	return seen[len(seen)-1]
}

// The API server takes a request for that of the certificate's user, whatever
// token it carries.
func TestClientCertificatesNeverShareConnections(t *testing.T) {
	s, ca, u := server(t)
	alice, bob := leaseFor(t, ca, "alice"), leaseFor(t, ca, "bob")
	users := map[int64]string{}
	for path, c := range map[string]struct {
		connections *Connections
		user        string
	}{
		"/alice":   {u.For(alice), "alice"},
		"/bob":     {u.For(bob), "bob"},
		"/nobody":  {u.For(new(auth.Lease)), ""},
		"/cluster": {u.Own(), ""},
	} {
		got := ask(t, s, c.connections, path)
		if got.User != c.user {
			t.Errorf("%s was asked for as %q, want %q", path, got.User, c.user)
		}
		if other, used := users[got.Conn]; used {
			t.Errorf("%s went over the connection of %s", path, other)
		}
		users[got.Conn] = path
	}
	if first, second := u.For(alice), u.For(alice); first != second {
		t.Error("a certificate's connections are not used again")
	}
}

func TestConnectionsOfUnusedCertificatesAreClosed(t *testing.T) {
	s, ca, u := server(t)
	alice, bob := leaseFor(t, ca, "alice"), leaseFor(t, ca, "bob")
	before := u.For(alice)
	ask(t, s, before, "/alice")
	before.used.Store(time.Now().Add(-certificateIdle - 2*time.Second).Unix())
	u.For(bob)
	if u.For(alice) == before {
		t.Error("connections of a certificate that was not used for long are kept")
	}
}

func TestAClosedUpstreamKeepsNoConnection(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*Upstream)
		open int
	}{
		"idle ones are closed":          {(*Upstream).CloseIdle, 0},
		"all are cut":                   {(*Upstream).CloseConnections, 0},
		"a retired one keeps none":      {(*Upstream).Close, 0},
		"nothing happens to a used one": {func(*Upstream) {}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			s, ca, u := server(t)
			ask(t, s, u.Own(), "/own")
			ask(t, s, u.For(leaseFor(t, ca, "alice")), "/alice")
			c.end(u)
			deadline := time.After(10 * time.Second)
			for {
				open, _ := s.Connections()
				if open == c.open {
					return
				}
				select {
				case <-deadline:
					t.Fatalf("%d connections are open, want %d", open, c.open)
				case <-time.After(5 * time.Millisecond):
				}
			}
		})
	}
}

// A request that began before a reload may look up its connections after it.
func TestARetiredUpstreamStillServesWhatHasBegun(t *testing.T) {
	s, ca, u := server(t)
	lease := leaseFor(t, ca, "alice")
	u.Close()
	if got := ask(t, s, u.For(lease), "/late"); got.User != "alice" {
		t.Errorf("asked as %q", got.User)
	}
}

func TestOnlyOneClientsFailuresInARowAreItsOwn(t *testing.T) {
	_, _, u := server(t)
	alice, bob := "alice", "bob"
	for i, step := range []struct {
		client *string
		again  bool
	}{{&alice, false}, {&alice, true}, {&bob, false}, {&alice, false}, {&alice, true}} {
		if got := u.FailedAgain(step.client); got != step.again {
			t.Errorf("failure %d, of %s: again %t, want %t", i+1, *step.client, got, step.again)
		}
	}
}

func TestHostPort(t *testing.T) {
	for in, want := range map[string]string{
		"https://api.example.org":    "api.example.org:443",
		"https://api.example.org:1":  "api.example.org:1",
		"http://api.example.org/x":   "api.example.org:80",
		"https://[2001:db8::1]":      "[2001:db8::1]:443",
		"https://[2001:db8::1]:6443": "[2001:db8::1]:6443",
	} {
		u, err := url.Parse(in)
		if err != nil {
			t.Fatal(err)
		}
		if got := HostPort(u); got != want {
			t.Errorf("%s is at %s, want %s", in, got, want)
		}
	}
}

// An http:// server gets no certificate, and no TLS.
func TestPlainServersHaveNoTLS(t *testing.T) {
	if c := withCertificate(nil, new(tls.Certificate)); c != nil {
		t.Errorf("%+v", c)
	}
}

func TestThereIsOneWitnessAtATime(t *testing.T) {
	u, dismissed := new(Upstream), 0
	u.Dismiss() // nobody
	if !u.Testify(func() { dismissed++ }) {
		t.Fatal("the first one is not the witness")
	}
	if u.Testify(func() { t.Error("the second one is dismissed") }) {
		t.Error("there are two witnesses")
	}
	if u.Dismiss(); dismissed != 1 {
		t.Errorf("the witness was dismissed %d times, want once", dismissed)
	}
	u.Rest()
	if !u.Testify(func() {}) {
		t.Error("nobody can be the next witness")
	}
}
