//go:build slow

package cli

import (
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"

	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// released is a directory in testdata that a release of kuberelay wrote, with these commands and fake API
// servers. Its keys were made for this test, and protect nothing.
//
//	init --dir=/tmp/kuberelay-VERSION --host=bastion-1.example.org --address=127.50.0.1 --users=alice,bob
//	clusters add staging --grants-like=prod
//	serve &
//	kubeconfig --client=alice >stolen.kubeconfig
//	revoke certificate:…
//	kubeconfig --client=alice >alice.kubeconfig
//	kubeconfig --client=bob >bob.kubeconfig
//	revoke bob
//	clusters remove staging
//
// For the directories from v0.7.0 on also, with a token and with a certificate:
//
//	users add carol --credential-from=…
//	users add dave --credential-from=…
//	kubeconfig --client=carol >carol.kubeconfig
//
// For v0.12.0 also, with two clients that were then deleted from the configuration:
//
//	revoke ci
//	revoke staff/sso:erin=ops@example.org
//
// For the directories from v0.15.0 on also:
//
//	users reissue carol --write-kubeconfig=carol.kubeconfig
//	hosts add bastion-2.example.org --address=127.50.0.2
type released struct {
	version, dir string
	ca           string // what follows the @ in the names of its certificates
}

// install copies the directory. It changes only paths, the hosts' addresses, the API server,
// the certificates' dates, and alice's Unix user, who becomes the current one.
func (r released) install(t *testing.T, prod *fakeapi.Server) teamHost {
	t.Helper()
	network := loopbackNetwork(t)
	h := teamHost{issuingHost{t, t.TempDir()}, network + "1"}
	here := strings.NewReplacer("/tmp/kuberelay-"+r.version, h.dir, "127.50.0.", network,
		`unixUser: "alice"`, fmt.Sprint("uid: ", os.Getuid()), `unixUser: "bob"`, `unixUser: "no-such-user"`)
	err := fs.WalkDir(os.DirFS(r.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return os.MkdirAll(h.path(name), 0o700)
		}
		content := []byte(here.Replace(read(t, r.dir+"/"+name)))
		if strings.HasSuffix(name, ".crt") {
			content = r.validNow(t, content)
		}
		return os.WriteFile(h.path(name), content, 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
	k := clientcmd.GetConfigFromFileOrDie(h.path("prod.kubeconfig"))
	k.Clusters["prod"] = &api.Cluster{Server: prod.URL, CertificateAuthorityData: prod.CAPEM}
	if err := clientcmd.WriteToFile(*k, h.path("prod.kubeconfig")); err != nil {
		t.Fatal(err)
	}
	return h
}

// validNow signs certificates of the released CA again, with current dates and all else unchanged.
func (r released) validNow(t *testing.T, chain []byte) (signed []byte) {
	t.Helper()
	ca, err := tls.LoadX509KeyPair(r.dir+"/authority.crt", r.dir+"/authority.key")
	if err != nil {
		t.Fatal(err)
	}
	certificates, err := cert.ParseCertsPEM(chain)
	if err != nil {
		t.Fatal(err)
	}
	issuer := &pki.Pair{Certificate: ca.Leaf, Key: ca.PrivateKey.(crypto.Signer)}
	for _, c := range certificates {
		signed = append(signed, issuer.Redate(c)...)
	}
	return signed
}

// client loads one of the released kubeconfigs. Its exec plugin is this program.
func (r released) client(h teamHost, kubeconfig string) *rest.Config {
	c := configOf(h.t, h.path(kubeconfig))
	c.ServerName, c.CAData = "bastion-1.example.org", r.validNow(h.t, c.CAData)
	c.Host = strings.Replace(c.Host, c.ServerName, h.address, 1)
	if c.ExecProvider == nil {
		c.CertData = r.validNow(h.t, c.CertData)
		return c
	}
	program := programCommand(h.t, c.ExecProvider.Command)
	c.ExecProvider.Command = program.Path
	for _, variable := range program.Env {
		name, value, _ := strings.Cut(variable, "=")
		c.ExecProvider.Env = append(c.ExecProvider.Env, api.ExecEnvVar{Name: name, Value: value})
	}
	return c
}

func TestADirectoryOfAnEarlierReleaseStillWorks(t *testing.T) {
	for version, ca := range map[string]string{
		"v0.5.0": "0e052842", "v0.6.0": "1e87110a", "v0.7.0": "8afe5c66", "v0.8.0": "fefe5c0b", "v0.9.0": "c5a2ffbe",
		"v0.10.0": "159df091", "v0.11.0": "3169d49f", "v0.12.0": "0b5d424b", "v0.13.0": "9c48a760", "v0.14.0": "a3ee1402",
		"v0.15.0": "d2cf67c8",
	} {
		t.Run(version, released{version, "testdata/" + version, ca}.stillWorks)
	}
}

func (r released) stillWorks(t *testing.T) {
	prod := fakeapi.New(t, fakeapi.Options{UID: "prod"})
	prod.RequireToken("not-a-secret", "not-carols-secret")
	prod.Handle(shopPods, fakeapi.Token("not-a-secret", fakeapi.Text(http.StatusOK, "pods")))
	h := r.install(t, prod)
	stored, _ := os.ReadDir(h.path("user-credentials/prod"))
	h.expect(0, fmt.Sprintf("ok, 1 cluster, %d clients, 3 listeners", 2+len(stored)), "check")
	h.start()
	for kubeconfig, want := range map[string]string{
		"kubeconfig": "^200 pods$", "alice.kubeconfig": "^200 pods$", "stolen.kubeconfig": "^401 .*revoked", "bob.kubeconfig": "^401 .*revoked",
	} {
		code, body := askWith(t, r.client(h, kubeconfig), http.MethodGet, shopPods)
		if got := fmt.Sprint(code, " ", body); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s: %s, want %s", kubeconfig, got, want)
		}
	}
	h.expect(0, `^(certificate:\w+@`+r.ca+`\n){2}$`, "certificates --client=alice -o name")
	h.issue("--client=alice")
	if len(stored) > 0 {
		prod.Handle(shopPods, fakeapi.Token("not-carols-secret", fakeapi.Text(http.StatusOK, "pods")))
		if code, body := askWith(t, r.client(h, "carol.kubeconfig"), http.MethodGet, shopPods); code != http.StatusOK {
			t.Errorf("with a stored credential: %d %s", code, body)
		}
		h.expect(0, `own token +carol +unknown\n.* own certificate +dave +2100-01-01`, "users list")
		h.expect(0, `(?s)deleted \S+/carol.kubeconfig.*kuberelay revoke certificate:`, "users remove carol")
	}

	// Only ports.json says that staging had 8444 and 8002.
	h.expect(0, `8445 \(listener kubectl-next\), 8003 `, "clusters add next --grants-like=prod "+emptyCluster(t, "next"))
}

func TestTheUpdatesAndStartingClustersOfAnEarlierReleaseAreRead(t *testing.T) {
	const dir = "testdata/v0.15.0"
	updates, err := history.Read(dir)
	want := history.History{{ID: "f63b075eadd5609253f17e0c4b8a5b89", Time: time.Date(2027, 1, 8, 13, 42, 59, 0, time.UTC)}}
	if diff := cmp.Diff(history.Record{History: want}, updates); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	if cluster, err := setup.StartCluster(dir, "carol"); cluster != "prod" || err != nil {
		t.Errorf("carol starts in %q, want prod: %v", cluster, err)
	}
}

// No revoked name is in the configuration, so only the records in the state file can refuse these credentials.
func TestTheRevocationRecordsOfAnEarlierReleaseStillHold(t *testing.T) {
	const revokedToken, otherToken = "not-the-secret-of-ci", "not-another-secret"
	r := released{version: "v0.12.0", dir: "testdata/v0.12.0"}
	h := r.install(t, fakeapi.New(t, fakeapi.Options{UID: "prod"}))
	h.replaceIn("config.yaml", `- name: "bob"`, `- name: "robert"`)
	h.replaceIn("config.yaml", `{user: "bob"}`, `{user: "robert"}`)
	h.replaceIn("config.yaml", "\nclients:\n", fmt.Sprintf(`
clients:
- name: pipeline
  match: [{tokenSHA256: "%x"}, {tokenSHA256: "%x"}]
  grants: [{cluster: prod, credential: prod, policy: read-only}]
`, sha256.Sum256([]byte(revokedToken)), sha256.Sum256([]byte(otherToken))))
	h.start()

	withToken := func(token string) *rest.Config {
		c := rest.AnonymousClientConfig(r.client(h, "alice.kubeconfig"))
		c.BearerToken = token
		return c
	}
	for name, tc := range map[string]struct {
		client *rest.Config
		want   string
	}{
		"a recorded common name": {r.client(h, "bob.kubeconfig"), "^401 .*revoked"},
		"another common name":    {r.client(h, "alice.kubeconfig"), "^200 "},
		"a recorded token":       {withToken(revokedToken), "^401 .*revoked"},
		"another token":          {withToken(otherToken), "^200 "},
	} {
		code, body := askWith(t, tc.client, http.MethodGet, "/version")
		if got := fmt.Sprint(code, " ", body); !regexp.MustCompile(tc.want).MatchString(got) {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
	}
	// The status lists only the entries that this release understands.
	h.awaitStatus(`bob +unixUser:bob\n`, true)
	h.awaitStatus(`erin=ops@example.org +idToken:https://127.0.0.1:42887#email=erin%3Dops@example.org\n`, true)
}
