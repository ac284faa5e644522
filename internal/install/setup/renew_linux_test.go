package setup

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/loadgen"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// accountToken returns a token of init's service account. A lifetime of zero means no expiry.
func accountToken(uid string, lifetime time.Duration) string {
	claims := fmt.Sprintf(`"kubernetes.io/serviceaccount/service-account.uid":%q`, uid)
	if lifetime != 0 {
		claims = fmt.Sprintf(`"kubernetes.io":{"serviceaccount":{"uid":%q}},"exp":%d`, uid, time.Now().Add(lifetime).Unix())
	}
	return "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"system:serviceaccount:kube-system:kuberelay",`+claims+"}")) + ".e30"
}

// issues makes the cluster have the service account, and issue a token with a lifetime.
func (h *host) issues(lifetime time.Duration) (token string) {
	token = accountToken("1", lifetime)
	h.api.Handle("POST "+accounts, fakeapi.Text(409, "{}"))
	h.api.Handle("GET "+account, fakeapi.Text(200, `{"metadata":{"uid":"1","labels":{"app.kubernetes.io/managed-by":"kuberelay"}}}`))
	h.api.Handle("POST "+account+"/token", fakeapi.Text(201, fmt.Sprintf(`{"status":{"token":%q,"expirationTimestamp":%q}}`, token, time.Now().Add(lifetime).Format(time.RFC3339))))
	return token
}

func newBundle(t *testing.T, file, name string) []byte {
	t.Helper()
	bundle, _, err := add(t, AddOptions{Config: file, Name: name, Replace: true})
	if err != nil {
		t.Fatal(err)
	}
	return bundle
}

// serveUnderLoad shortens a host's certificates and token to an hour, starts it on free ports, and
// sends reads. Each read has a connection of its own. finish waits until the host uses nothing
// that is about to expire, and fails the test if a read has failed.
func serveUnderLoad(t *testing.T, file string, a *authority.Authority) (finish func()) {
	t.Helper()
	cfg := must(config.Load(file))
	for _, c := range configdir.HostCertificates(cfg) {
		write(t, c.CertFile, string(must(a.Renew(must(authority.ReadChain(c.CertFile))[0], time.Hour))))
	}
	write(t, cfg.Credentials[0].TokenFile, accountToken("1", time.Hour))
	cfg.Listeners = cfg.Listeners[len(cfg.Listeners)-1:]
	cfg.Listeners[0].Address, cfg.Gossip.BindAddress, cfg.Gossip.Relay.BindAddress = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Admin, cfg.Gossip.Peers, cfg.Clusters[0].Discovery.Mode = admin.Config{}, nil, config.DiscoverNone
	cfg.Clusters[0].HealthCheck.Timeout = time.Minute
	d := testdaemon.NewDaemon(t, cfg)
	if err := d.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	expiring := func(s admin.Status) (n int) {
		for _, c := range s.Certificates {
			if time.Until(c.ExpiresAt) < 2*time.Hour {
				n++
			}
		}
		for _, c := range s.Credentials {
			if time.Until(c.ExpiresAt) < 2*time.Hour {
				n++
			}
		}
		return n
	}
	if s := d.Status(); expiring(s) != 3 {
		t.Fatalf("want the listener's and the relay's certificate and the token to expire soon: %+v, %+v", s.Certificates, s.Credentials)
	}
	alice, roots := must(a.Client("alice", time.Hour)), x509.NewCertPool()
	roots.AppendCertsFromPEM(a.Pair().Certificate)
	client := &http.Client{Timeout: 2 * time.Minute, Transport: &http.Transport{
		DisableKeepAlives: true,
		MaxConnsPerHost:   2, // on a busy machine, more handshakes at once would time out
		TLSClientConfig:   &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{must(tls.X509KeyPair(alice.Certificate, alice.Key))}},
	}}
	reads := loadgen.StartReads(10, func(int) (*http.Response, error) {
		return client.Get("https://" + d.Addr("kubectl").String() + testdaemon.Pods)
	})
	awaitReads := func() {
		before := reads.Result().Succeeded
		testdaemon.Eventually(t, "more reads finish", func() bool { r := reads.Result(); return r.Succeeded > before+2 || len(r.Failures) > 0 })
	}
	awaitReads()
	return func() {
		t.Helper()
		testdaemon.AwaitStatus(t, d, "all is renewed", func(s admin.Status) bool { return expiring(s) == 0 })
		awaitReads()
		if r := reads.Stop(); len(r.Failures) > 0 {
			t.Errorf("%v: %v", r, r.Failures)
		}
	}
}

func TestRenewingUnderLoadFailsNoRequest(t *testing.T) {
	h, first := firstHost(t)
	h.api.Handle("GET "+testdaemon.Pods, fakeapi.Text(200, "{}"))
	a := must(authority.Load(h.Layout.Config))
	second := must(join(t, bundleFor(t, first.Config, "bastion-2"), t.TempDir()))
	finishFirst, finishSecond := serveUnderLoad(t, first.Config, a), serveUnderLoad(t, second.Config, a)
	token := h.issues(Lifetime)
	if r := must(Renew(t.Context(), RenewOptions{Config: first.Config, Admin: h.Admin})); len(r.Changes) != 3 || r.Warnings != nil {
		t.Errorf("with the authority: %q", r)
	}
	if r := must(Renew(t.Context(), RenewOptions{Config: second.Config, Bundle: bytes.NewReader(newBundle(t, first.Config, "bastion-2"))})); len(r.Changes) != 3 || r.Warnings != nil {
		t.Errorf("with a bundle: %q", r)
	}
	finishFirst()
	finishSecond()
	requests := h.api.Requests("GET " + testdaemon.Pods)
	if got := requests[len(requests)-1].Header.Get("Authorization"); got != "Bearer "+token {
		t.Errorf("the last read had %q, want the new token", got)
	}
}

func TestRenewalKeepsOwnersModesAndLinks(t *testing.T) {
	_, r := firstHost(t)
	target := filepath.Join(t.TempDir(), "linked.crt")
	write(t, target, string(must(os.ReadFile(r.Certificate))))
	os.Remove(r.Certificate)
	os.Symlink(target, r.Certificate)
	os.Chmod(target, 0o640)
	os.Chown(target, 1, 2) // only root can
	before, old := must(os.Stat(target)), must(os.ReadFile(target))
	write(t, r.Token, accountToken("1", time.Hour))
	renewed := must(Renew(t.Context(), RenewOptions{Config: r.Config}))
	after := must(os.Stat(r.Certificate))
	if after.Mode() != before.Mode() || *filechange.OwnerOf(after) != *filechange.OwnerOf(before) || bytes.Equal(old, must(os.ReadFile(target))) {
		t.Errorf("mode %v and owner %v, want %v and %v, and new content behind the link", after.Mode(), filechange.OwnerOf(after), before.Mode(), filechange.OwnerOf(before))
	}
	if !strings.Contains(strings.Join(renewed.Warnings, ""), "add --kubeconfig") {
		t.Errorf("no warning about the token: %q", renewed.Warnings)
	}
}

func TestRenewalThatIsRefusedChangesNothing(t *testing.T) {
	h, first := firstHost(t)
	_, other := firstHost(t)
	installed, dir := bundleFor(t, first.Config, "bastion-2"), t.TempDir()
	second := must(join(t, installed, dir))
	fresh, third := newBundle(t, first.Config, "bastion-2"), bundleFor(t, first.Config, "bastion-3")
	write(t, first.Token, accountToken("of another cluster", time.Hour))
	h.issues(Lifetime)
	refused := func(want string, o RenewOptions) {
		t.Helper()
		before := []map[string]string{h.files(t), filesIn(t, dir)}
		if _, err := Renew(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
		if diff := cmp.Diff(before, []map[string]string{h.files(t), filesIn(t, dir)}); diff != "" {
			t.Errorf("%s: the files have changed:\n%s", want, diff)
		}
	}
	for want, o := range map[string]RenewOptions{
		"cannot read the configuration":         {Config: filepath.Join(dir, "none.yaml")},
		"hosts add --replace bastion-2":         {Config: second.Config},
		"is not newer":                          {Config: second.Config, Bundle: bytes.NewReader(installed)},
		`is for the host "bastion-3"`:           {Config: second.Config, Bundle: bytes.NewReader(third)},
		"from another installation":             {Config: second.Config, Bundle: bytes.NewReader(bundleFor(t, other.Config, "bastion-2"))},
		"incomplete or was altered":             {Config: second.Config, Bundle: bytes.NewReader(fresh[:len(fresh)/2])},
		"choose that cluster with --kubeconfig": {Config: first.Config, Admin: h.Admin},
	} {
		refused(want, o)
	}
	os.MkdirAll(filepath.Join(dir, "relay.crt.renewed", "in the way"), 0o700)
	refused("cannot replace", RenewOptions{Config: second.Config, Bundle: bytes.NewReader(fresh)})
}

func TestRenewalNeverShortensTheToken(t *testing.T) {
	defer func(old time.Duration) { secretWait = old }(secretWait)
	secretWait = time.Second
	lasting := accountToken("1", 0)
	for name, c := range map[string]struct {
		old     string
		secrets int // the status of creating one
		kept    bool
		warning string
	}{
		"a Secret's token is kept":                    {old: lasting, secrets: 201, kept: true, warning: "does not expire, and is kept"},
		"a shortened token is replaced by a Secret's": {old: accountToken("1", time.Minute), secrets: 201, warning: "kubectl delete secret s "},
		"without a Secret, the longer token is kept":  {old: accountToken("1", 48*time.Hour), secrets: 403, kept: true, warning: "would expire earlier"},
	} {
		t.Run(name, func(t *testing.T) {
			h, r := firstHost(t)
			write(t, r.Token, c.old)
			h.issues(time.Hour)
			h.api.Handle("DELETE "+secrets+"/s", fakeapi.Text(200, "{}"))
			h.api.Handle("POST "+secrets, fakeapi.Text(c.secrets, `{"metadata":{"name":"s"},"data":{"token":"`+base64.StdEncoding.EncodeToString([]byte(lasting))+`"}}`))
			renewed := must(Renew(t.Context(), RenewOptions{Config: r.Config, Admin: h.Admin}))
			if deleted := len(h.api.Requests("DELETE "+secrets+"/s")) > 0; deleted != (c.old == lasting) {
				t.Errorf("the new Secret is deleted: %t", deleted)
			}
			want := lasting
			if c.kept {
				want = c.old
			}
			if h.files(t)[r.Token] != want || !strings.Contains(strings.Join(renewed.Warnings, ""), c.warning) {
				t.Errorf("the token is %q, want %q; %q", h.files(t)[r.Token], want, renewed)
			}
		})
	}
}

func TestRenewalReplacesARevokedToken(t *testing.T) {
	ofSecret := "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"system:serviceaccount:kube-system:kuberelay",
"kubernetes.io/serviceaccount/service-account.uid":"1","kubernetes.io/serviceaccount/secret.name":"s"}`)) + ".e30"
	h, first := firstHost(t)
	renew := func() (string, error) {
		_, err := Renew(t.Context(), RenewOptions{Config: first.Config, Admin: h.Admin})
		return h.files(t)[first.Token], err
	}
	token := h.issues(Lifetime)
	write(t, first.Token, ofSecret)
	for _, c := range []struct {
		code int
		want string
	}{{200, ofSecret}, {404, token}} {
		h.api.Handle("GET "+secrets+"/s", fakeapi.Text(c.code, "{}"))
		if got, err := renew(); got != c.want {
			t.Errorf("the Secret has the status %d: got the token %q, want %q; %v", c.code, got, c.want, err)
		}
	}

	ofDeleted := accountToken("deleted", 2*Lifetime)
	write(t, first.Token, ofDeleted)
	second := must(join(t, bundleFor(t, first.Config, "bastion-2"), t.TempDir()))
	h.api.Handle("GET "+account, fakeapi.Text(404, "{}"))
	h.api.Handle("POST "+accounts, fakeapi.Text(201, "{}"))
	for file, text := range map[string]string{first.Config: "kube-system.kuberelay", first.Kubeconfig: "127.0.0.1:"} {
		edit(t, file, text, "other"+text)
		if got, err := renew(); got != ofDeleted || err == nil {
			t.Errorf("%s is of another account or cluster: got the token %q; %v", file, got, err)
		}
		edit(t, file, "other"+text, text)
	}
	if got, err := renew(); got != token {
		t.Errorf("the account was deleted: got the token %q, want %q; %v", got, token, err)
	}
	r := must(Renew(t.Context(), RenewOptions{Config: second.Config, Bundle: bytes.NewReader(newBundle(t, first.Config, "bastion-2"))}))
	if got := string(must(os.ReadFile(filepath.Join(filepath.Dir(second.Config), "prod.token")))); got != token {
		t.Errorf("the other host has the token %q, want %q; %q", got, token, r)
	}
}

func TestSelfSignedCertificateIsReplacedOnlyOnRequest(t *testing.T) {
	o, file := earlierInstallation(t)
	certFile, forUsers := filepath.Join(o.Layout.Config, "tls.crt"), filepath.Join(o.Layout.Config, "kubeconfig")
	old := must(os.ReadFile(certFile))
	write(t, forUsers, string(must(clientcmd.Write(api.Config{Clusters: map[string]*api.Cluster{"prod": {CertificateAuthorityData: old}}}))))
	if _, err := Renew(t.Context(), RenewOptions{Config: file}); err == nil || !strings.Contains(err.Error(), "--replace-self-signed") {
		t.Errorf("without the flag: %v", err)
	}
	must(Renew(t.Context(), RenewOptions{Config: file, SelfSigned: true}))
	must(config.Load(file))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(clientcmd.LoadFromFile(forUsers)).Clusters["prod"].CertificateAuthorityData)
	renewed := must(authority.ReadChain(certFile))[0]
	for _, c := range []*x509.Certificate{leafOf(old), renewed} {
		if _, err := c.Verify(x509.VerifyOptions{Roots: roots, DNSName: "localhost"}); err != nil {
			t.Errorf("the users' kubeconfig: %v", err)
		}
	}
	if time.Until(renewed.NotAfter) < Lifetime-time.Hour {
		t.Errorf("the new certificate expires at %v", renewed.NotAfter)
	}

	pki.NewAuthority("company").Issue("listener", pki.Server("localhost")).Write(o.Layout.Config, "tls")
	if _, err := Renew(t.Context(), RenewOptions{Config: file, SelfSigned: true}); err == nil || !strings.Contains(err.Error(), "renew it with the CA that issued it") {
		t.Errorf("a company's certificate: %v", err)
	}
}
