package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// sharedHost serves what init and clusters add have written: prod with two API servers, and staging.
// It has only the TLS listeners, at free ports, and the group ci has a credential of its own.
type sharedHost struct {
	t       *testing.T
	daemon  *daemon.Daemon
	issuer  *fakeissuer.Issuer
	roots   *x509.CertPool
	servers []*fakeapi.Server
	staging *fakeapi.Server
	history *fakeapi.History // of prod

	dying, surviving *fakeapi.Server // of servers
}

func startSharedHost(t *testing.T, issuer *fakeissuer.Issuer) *sharedHost {
	h := &sharedHost{t: t, issuer: issuer, roots: x509.NewCertPool(), servers: testdaemon.Servers(t, 2), staging: fakeapi.New(t, fakeapi.Options{UID: "staging"})}
	h.history = fakeapi.NewHistory(t)
	var kubeconfig string
	for _, s := range h.servers {
		s.SetEndpoints(h.servers[0].Addr, h.servers[1].Addr)
		kubeconfig = allowInit(s)
	}
	dir := t.TempDir()
	file, issuerCA, token := filepath.Join(dir, "config.yaml"), filepath.Join(dir, "login.crt"), filepath.Join(dir, "ci.token")
	write(t, issuerCA, string(issuer.Authority()))
	write(t, token, "token-of-ci")
	expectRun(t, 0, "", "init", kubeconfig, "--dir="+dir, "--policy=everything", "--groups=engineering,ci",
		"--issuer="+issuer.URL, "--issuer-certificate-authority="+issuerCA, "--client-id=kuberelay")
	expectRun(t, 0, "", "clusters", "add", "staging", allowInit(h.staging), "--grants-like=prod", "--config="+file)
	cfg, err := config.Check(file)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Credentials = append(cfg.Credentials, auth.CredentialConfig{Name: "ci", TokenFile: token})
	testdaemon.ClientOf(cfg, "ci").Grants[0].Credential = "ci"
	cfg.Clusters[0].HealthCheck.Timeout = 15 * time.Second // a busy machine must not make servers look unresponsive
	testdaemon.ClientOf(cfg, "engineering").Limits.MaxWatches /= floodDivisor
	cfg.Admin = admin.Config{Address: "127.0.0.1:0"}
	cfg.Listeners = slices.DeleteFunc(cfg.Listeners, func(l config.Listener) bool { return l.TLS == nil })
	for i := range cfg.Listeners {
		cfg.Listeners[i].Address = "127.0.0.1:0"
	}
	h.roots.AppendCertsFromPEM([]byte(read(t, cfg.Listeners[0].TLS.CertFile)))
	if h.daemon, err = daemon.New(cfg, daemon.Options{ConfigFile: file, Load: func() (*config.Configuration, error) { return cfg, nil }}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { testdaemon.Stop(t, h.daemon) })
	if err := h.daemon.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	testdaemon.AwaitStatus(t, h.daemon, "both servers of prod are READY", func(s admin.Status) bool {
		u := s.Clusters[0].Upstreams
		return len(u) == 2 && u[0].State == "READY" && u[1].State == "READY"
	})
	return h
}

func (h *sharedHost) handle(pattern string, handler http.Handler) {
	for _, s := range h.servers {
		s.Handle(pattern, handler)
	}
}

func (h *sharedHost) expectReady() {
	h.t.Helper()
	checker := hostUser{t: h.t, url: "http://" + h.daemon.AdminAddr().String(), transport: &http.Transport{DisableKeepAlives: true}}
	checker.expect(http.StatusOK, http.MethodGet, "/readyz?cluster=prod")
}

// jobAt returns a member of the group engineering whom the balancer has bound to a server.
func (h *sharedHost) jobAt(s *fakeapi.Server) (job hostUser) {
	const path = "/api/v1/namespaces/jobs/configmaps"
	h.handle(path, fakeapi.Text(http.StatusOK, "{}"))
	n := 0
	testdaemon.Eventually(h.t, "a job is bound to "+s.Addr, func() bool {
		n++
		job = h.login(fmt.Sprint("job", n), "engineering")
		job.expect(http.StatusOK, http.MethodGet, path)
		return len(s.Requests(path)) > 0
	})
	return job
}

// hostUser is a person with an ID token and connections of their own.
type hostUser struct {
	t          *testing.T
	url, token string
	transport  *http.Transport
	disconnect func() // closes the TCP connections without a word to the host
}

func (h *sharedHost) login(name, group string) hostUser {
	connected, disconnect := context.WithTimeout(h.t.Context(), 5*time.Minute)
	return hostUser{
		t: h.t, url: "https://" + h.daemon.Addr("kubectl").String(), disconnect: disconnect,
		token: h.issuer.IDToken(map[string]any{"sub": name, "email": name + "@example.org", "email_verified": true, "groups": []string{group}}),
		transport: &http.Transport{
			TLSClientConfig:   &tls.Config{RootCAs: h.roots},
			ForceAttemptHTTP2: true,
			HTTP2:             &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(ctx, network, address)
				if err == nil {
					context.AfterFunc(connected, func() { conn.Close() })
				}
				return conn, err
			},
		},
	}
}

// send returns a response whose body stays open until the test ends.
func (u hostUser) send(method, path string) (code int, body io.Reader) {
	u.t.Helper()
	request, _ := http.NewRequestWithContext(u.t.Context(), method, u.url+path, nil)
	if u.token != "" {
		request.Header.Set("Authorization", "Bearer "+u.token)
	}
	resp, err := u.transport.RoundTrip(request)
	if err != nil {
		u.t.Fatalf("%s %s: %v", method, path, err)
	}
	u.t.Cleanup(func() { resp.Body.Close() })
	return resp.StatusCode, resp.Body
}

func (u hostUser) expect(want int, method, path string) io.Reader {
	u.t.Helper()
	code, body := u.send(method, path)
	if code != want {
		text, _ := io.ReadAll(body)
		u.t.Fatalf("%s %s: %d %s, want %d", method, path, code, text, want)
	}
	return body
}
