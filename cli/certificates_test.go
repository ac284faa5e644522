package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
)

// issuingHost is an installation with an authority.
type issuingHost struct {
	t   *testing.T
	dir string
}

func newIssuingHost(t *testing.T) issuingHost {
	h := issuingHost{t, t.TempDir()}
	a, err := authority.New()
	if err != nil {
		t.Fatal(err)
	}
	listener, err := a.Listener([]string{"127.0.0.1"}, authority.HostLifetime)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{authority.CertFile: a.Pair().Certificate, authority.KeyFile: a.Pair().Key, "tls.crt": listener.Certificate, "tls.key": listener.Key} {
		write(t, filepath.Join(h.dir, name), string(content))
	}
	h.runs(filepath.Join(h.dir, "none.sock"))
	return h
}

// runs names the control socket of the host's process.
func (h issuingHost) runs(socket string) {
	write(h.t, filepath.Join(h.dir, "config.yaml"), fmt.Sprintf(`apiVersion: kuberelay/v1alpha1
kind: Configuration
admin: {controlSocket: %[2]s}
clusters: [{name: prod, kubeconfig: {path: %[1]s/prod.kubeconfig}}]
clients:
- {name: alice, match: [{certificate: {commonName: alice}}]}
- {name: bob, match: [{certificate: {commonName: bob}}]}
listeners:
- {name: l, address: "127.0.0.1:8443", mode: shared, identify: [certificate], cluster: prod, tls: {certFile: %[1]s/tls.crt, keyFile: %[1]s/tls.key, clientCAFile: %[1]s/authority.crt}}
`, h.dir, socket))
}

// expect runs a command, whose exit code and output must match, and returns that output.
func (h issuingHost) expect(code int, pattern, command string) string {
	h.t.Helper()
	r := run(h.t, "kuberelay", append(strings.Fields(command), "--config="+filepath.Join(h.dir, "config.yaml"))...)
	if r.code != code || !regexp.MustCompile(pattern).MatchString(r.stderr+r.stdout) {
		h.t.Fatalf("%s: %+v, want exit code %d and %s", command, r, code, pattern)
	}
	return r.stderr + r.stdout
}

func (h issuingHost) issue(flags string) (name string) {
	h.t.Helper()
	const pattern = `kuberelay revoke (certificate:[0-9a-f]+@[0-9a-f]{8}) `
	return regexp.MustCompile(pattern).FindStringSubmatch(h.expect(0, pattern, "kubeconfig "+flags))[1]
}

func TestAStolenCertificateCanBeNamed(t *testing.T) {
	h := newIssuingHost(t)
	h.runs(newOperated(t, admin.Status{}, nil).socket)
	h.expect(0, "No certificate is on record. Certificates from earlier releases", "certificates")
	h.expect(0, "Any certificate of this client works again", "revoke alice --lift")
	stolen, next, bobs := h.issue("--client=alice"), h.issue("--client=alice"), h.issue("--client=bob --valid-for=24h")
	h.expect(0, "^"+stolen+"\n"+next+"\n$", "certificates --client=alice -o name")
	h.expect(0, "(?s)These certificates work again.*"+stolen+".*"+next+"\n$", "revoke alice --lift")

	h.runs(newOperated(t, admin.Status{Clients: []admin.ClientStatus{{Name: stolen, Revoked: true}}}, nil).socket)
	h.expect(0, "NAME\nalice +revoked .*"+stolen+"\nalice +valid .*"+next+"\nbob +expiring .*"+bobs+"\n$", "certificates")
	h.expect(0, "NAME\nalice +valid .*"+next+"\n$", "revoke alice --lift")
	var list struct{ Certificates []issued.Certificate }
	if err := json.Unmarshal([]byte(h.expect(0, "", "certificates -o json")), &list); err != nil || len(list.Certificates) != 3 || list.Certificates[0].State != issued.Revoked {
		t.Errorf("%+v, %v", list, err)
	}

	h.runs(filepath.Join(h.dir, "none.sock"))
	h.expect(0, "(?s)warning: cannot learn.*alice +unknown", "certificates")
	h.expect(1, `no client "alise"; there are alice, bob`, "certificates --client=alise")
	h.expect(2, "want table, name or json", "certificates -o yaml")
	write(t, filepath.Join(h.dir, issued.Directory, "1.json"), "")
	h.expect(1, "(?s)1.json is damaged.*"+bobs, "certificates")
}

func TestNoCertificateIsHandedOutWithoutARecord(t *testing.T) {
	h := newIssuingHost(t)
	h.expect(1, "does not serve", "kubeconfig --client=alice --cluster=none")
	h.expect(0, "No certificate is on record", "certificates")
	write(t, filepath.Join(h.dir, issued.Directory), "")
	if text := h.expect(1, "cannot put the certificate on record", "kubeconfig --client=alice"); strings.Contains(text, "client-key-data") {
		t.Error("the key was printed")
	}
	os.Remove(filepath.Join(h.dir, issued.Directory))
	os.Remove(filepath.Join(h.dir, authority.KeyFile))
	h.expect(0, "run kuberelay certificates there", "certificates")
}

func TestANewAuthorityIsAnnounced(t *testing.T) {
	h := newIssuingHost(t)
	name := h.issue("--client=alice")
	h.expect(2, "cannot be combined", "renew --new-authority --replace-self-signed")
	h.expect(0, "(?s)^This replaces.*Every kubeconfig.*"+name+".*Renewed:.*SHA-256.*Left to do:\n- Give every user", "renew --new-authority")
	h.expect(0, "alice +untrusted", "certificates")
}
