//go:build slow

package cli

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/cert"
)

// witness is an API server that answers with who has called, and the files of a kubeconfig for it.
type witness struct {
	t        *testing.T
	dir      string
	replacer *strings.Replacer // of the words in capitals
}

func newWitness(t *testing.T) *witness {
	t.Helper()
	server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen := http.Header{}
		for name, values := range r.Header {
			if name == "Authorization" || strings.HasPrefix(name, "Impersonate-") {
				seen[name] = values
			}
		}
		for _, c := range r.TLS.PeerCertificates {
			seen.Add("Certificate", c.Subject.CommonName)
		}
		fmt.Fprint(w, "served ", seen)
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert, MinVersion: tls.VersionTLS12}
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // of handshakes that are meant to fail
	server.StartTLS()
	crt, key, err := cert.GenerateSelfSignedCertKey("ann", nil, nil)
	old, oldKey, oldErr := cert.GenerateSelfSignedCertKeyWithOptions(cert.SelfSignedCertKeyOptions{Host: "old", MaxAge: time.Minute}) // from an hour ago
	if err != nil || oldErr != nil {
		t.Fatal(err, oldErr)
	}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	w := &witness{t: t, dir: t.TempDir()}
	encoded := base64.StdEncoding.EncodeToString
	w.replacer = strings.NewReplacer("SERVER", server.URL, "CADATA", encoded(ca), "CRTDATA", encoded(crt), "KEYDATA", encoded(key),
		"PLUGIN", "apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, command: ./plugin", "DIR", w.dir)
	const head = `{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential"`
	status := func(fields map[string]string) string {
		raw, err := json.Marshal(fields)
		if err != nil {
			t.Fatal(err)
		}
		return head + `,"status":` + string(raw) + "}"
	}
	for name, text := range map[string]string{
		"ca.crt": string(ca), "ann.crt": string(crt), "ann.key": string(key), "old.crt": string(old), "old.key": string(oldKey),
		"token": "from-file\n", "empty": "",
		// The plugin prints a file, with a digest of all that it is told in place of TOLD.
		"plugin": "#!/bin/sh\nout=$(dirname \"$0\")/$1.out\n[ -f \"$out\" ] || exit 3\n" +
			`told=$(printf '%s|' "$KUBERNETES_EXEC_INFO" "$SETTING" "$@" | cksum | tr ' ' -)` + "\nsed \"s/TOLD/$told/\" \"$out\"\n",
		"token.out":   status(map[string]string{"token": "TOLD"}),
		"beta.out":    strings.Replace(status(map[string]string{"token": "TOLD"}), "/v1", "/v1beta1", 1),
		"yaml.out":    "apiVersion: client.authentication.k8s.io/v1\nkind: ExecCredential\nunknown: 1\nstatus: {token: TOLD}\n",
		"bare.out":    `{"status":{"token":"t"}}`,
		"chatty.out":  "Logging in.\n" + status(map[string]string{"token": "t"}),
		"nothing.out": head + "}",
		"never.out":   status(map[string]string{"token": "t", "expirationTimestamp": "0001-01-01T00:00:00Z"}),
		"expired.out": status(map[string]string{"token": "t", "expirationTimestamp": "2001-01-01T00:00:00+02:00"}),
		"pair.out":    status(map[string]string{"clientCertificateData": string(crt), "clientKeyData": string(key)}),
		"oldpair.out": status(map[string]string{"token": "t", "clientCertificateData": string(old), "clientKeyData": string(oldKey)}),
		"half.out":    status(map[string]string{"token": "t", "clientCertificateData": string(crt)}),
		"huge.out":    status(map[string]string{"token": "t"}) + strings.Repeat(" ", 1<<20),
	} {
		if err := os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

// kubeconfig writes one with these fields, and returns its path.
func (w *witness) kubeconfig(cluster, user string) string {
	if cluster == "" {
		cluster = "certificate-authority-data: CADATA"
	}
	path := filepath.Join(w.dir, "config")
	write(w.t, path, w.replacer.Replace(`{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
clusters: [{name: c, cluster: {server: "SERVER", `+cluster+`}}], users: [{name: u, user: {`+user+`}}]}`))
	return path
}

const refused = "refused"

// seenThrough returns what the API server says about a request, or that none has reached it.
func seenThrough(t *testing.T, transport http.RoundTripper, server string) string {
	t.Helper()
	defer utilnet.CloseIdleConnectionsFor(transport)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server+"/api/v1/pods", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	answer, err := transport.RoundTrip(r)
	if err != nil {
		return refused
	}
	defer answer.Body.Close()
	if body, err := io.ReadAll(answer.Body); err == nil && strings.HasPrefix(string(body), "served ") {
		return string(body)
	}
	return refused
}

// seenOfClientGo calls with the transport that kubectl proxy uses.
func seenOfClientGo(t *testing.T, kubeconfig string) string {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil || rest.LoadTLSFiles(config) != nil { // Otherwise a goroutine would watch the files.
		return refused
	}
	transport, err := rest.TransportFor(config)
	if err != nil {
		return refused
	}
	return seenThrough(t, transport, config.Host)
}

// seenOfKuberelay calls through kuberelay proxy, which prepare may change before it starts.
func seenOfKuberelay(t *testing.T, prepare func(*exec.Cmd), args ...string) string {
	t.Helper()
	cmd := programCommand(t, "kuberelay", append([]string{"proxy", "--port=0", "--discover-servers=false"}, args...)...)
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if prepare != nil {
		prepare(cmd)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	var address string
	if _, err := fmt.Fscanf(stdout, "Starting to serve on %s\n", &address); err != nil {
		return refused
	}
	return seenThrough(t, &http.Transport{}, "http://"+address)
}

// TestKubeconfigsMeanWhatTheyMeanToClientGo: the API server sees the same caller through both, or
// neither reaches it. The manual lists each case that has a reason, in docs/proxy.md.
func TestKubeconfigsMeanWhatTheyMeanToClientGo(t *testing.T) {
	const pair = "client-certificate: ann.crt, client-key: ann.key"
	const extension = ", extensions: [{name: client.authentication.k8s.io/exec, extension: {audience: x}}]"
	w := newWitness(t)
	for _, c := range []struct {
		name, cluster, user string
		fails               bool   // with client-go
		reason              string // why only kuberelay refuses it
	}{
		{name: "nobody"},
		{name: "a token", user: "token: t"},
		{name: "a token file", user: "tokenFile: token"},
		{name: "a token and its file", user: "token: t, tokenFile: token"},
		{name: "a token and a missing file", user: "token: t, tokenFile: missing"},
		{name: "a token and an empty file", user: "token: t, tokenFile: empty"},
		{name: "an empty token file", user: "tokenFile: empty", fails: true},
		{name: "a password", user: `username: ä, password: "p:q"`},
		{name: "a password without a name", user: "password: p"},
		{name: "a token and a password", user: "token: t, username: u, password: p", fails: true},
		{name: "certificate files and a token", user: pair + ", token: t"},
		{name: "certificate data and a key file", user: "client-certificate-data: CRTDATA, client-key: ann.key"},
		{name: "an expired certificate and a token", user: "client-certificate: old.crt, client-key: old.key, token: t"},
		{name: "a key alone", user: "client-key-data: KEYDATA, token: t"},
		{name: "the key of another certificate", user: "client-certificate: ann.crt, client-key: old.key", fails: true},
		{name: "impersonation", user: `token: t, as: änn, as-uid: "7", as-groups: ["b", "a,c"], as-user-extra: {"Example.org/ä %": [x, z]}`},
		{name: "groups without a user", user: "token: t, as-groups: [a]", fails: true},

		{name: "a plugin", user: "exec: {PLUGIN, args: [token, 'a b', '', '$HOME'], env: [{name: SETTING, value: a}, {name: SETTING, value: b=c}]}"},
		{name: "a plugin that is told the cluster", cluster: "certificate-authority: ca.crt, tls-server-name: example.com, disable-compression: true" + extension,
			user: "exec: {PLUGIN, args: [token], provideClusterInfo: true}"},
		{name: "a plugin that is told another protocol", user: "exec: {PLUGIN, args: [token], env: [{name: KUBERNETES_EXEC_INFO, value: x}]}"},
		{name: "a plugin of v1beta1", user: "exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: DIR/./plugin, args: [beta]}"},
		{name: "a plugin of v1alpha1", user: "exec: {apiVersion: client.authentication.k8s.io/v1alpha1, command: ./plugin, args: [token]}", fails: true},
		{name: "a plugin that answers in another version", user: "exec: {PLUGIN, args: [beta]}", fails: true},
		{name: "a plugin that answers in YAML", user: "exec: {PLUGIN, args: [yaml]}"},
		{name: "a plugin that names no version", user: "exec: {PLUGIN, args: [bare]}", fails: true},
		{name: "a plugin that says more", user: "exec: {PLUGIN, args: [chatty]}", fails: true},
		{name: "a plugin without a status", user: "exec: {PLUGIN, args: [nothing]}", fails: true},
		{name: "a plugin that fails", user: "exec: {PLUGIN, args: [missing]}", fails: true},
		{name: "a plugin whose token expires in the year 1", user: "exec: {PLUGIN, args: [never]}"},
		{name: "a plugin whose token has expired here", user: "exec: {PLUGIN, args: [expired]}"},
		{name: "a plugin with a certificate", user: "exec: {PLUGIN, args: [pair]}"},
		{name: "a plugin whose certificate has expired here", user: "exec: {PLUGIN, args: [oldpair]}"},
		{name: "a plugin with half a pair", user: "exec: {PLUGIN, args: [half]}", fails: true},
		{name: "a plugin and a token", user: "token: t, exec: {PLUGIN, args: [missing]}"},
		{name: "a plugin and a certificate", user: pair + ", exec: {PLUGIN, args: [token]}"},
		{name: "a plugin and impersonation", user: "as: ann, exec: {PLUGIN, args: [token]}"},
		{name: "an oidc provider", user: "auth-provider: {name: oidc, config: {idp-issuer-url: SERVER, client-id: c, id-token: e30.eyJleHAiOjk5OTk5OTk5OTl9.c2ln}}"},

		{name: "no verification", cluster: "insecure-skip-tls-verify: true", user: "token: t"},
		{name: "no verification and an authority", cluster: "insecure-skip-tls-verify: true, certificate-authority: ca.crt", user: "token: t", fails: true},

		{name: "a token of two words", user: "token: a b", reason: "it is probably the wrong text, and may be another secret"},
		{name: "a plugin that prints more than 1 MiB", user: "exec: {PLUGIN, args: [huge]}", reason: "a plugin must not use up the memory"},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := w.kubeconfig(c.cluster, c.user)
			want := seenOfClientGo(t, path)
			if (want == refused) != c.fails {
				t.Fatalf("with client-go: %s", want)
			}
			if c.reason != "" {
				want = refused
			}
			if got := seenOfKuberelay(t, nil, "--kubeconfig="+path); got != want {
				t.Errorf("with kuberelay: %s, want %s", got, want)
			}
		})
	}
}

func TestAKubeconfigFromAPipe(t *testing.T) {
	path := newWitness(t).kubeconfig("", "token: t")
	piped := func(cmd *exec.Cmd) { cmd.Stdin = strings.NewReader(read(t, path)) }
	if got, want := seenOfKuberelay(t, piped, "--kubeconfig=/dev/stdin"), seenOfClientGo(t, path); got != want || want == refused {
		t.Errorf("%s, want %s", got, want)
	}
}

// TestAPluginCanUseTheTerminal: gpg and ssh ask at /dev/tty, whatever the interactiveMode is.
func TestAPluginCanUseTheTerminal(t *testing.T) {
	w := newWitness(t)
	write(t, filepath.Join(w.dir, "plugin"), "#!/bin/sh\nread pin < /dev/tty\nsed \"s/TOLD/$pin/\" "+w.dir+"/token.out\n")
	terminal, side := pty(t)
	defer side.Close()
	if _, err := terminal.WriteString("1234\n"); err != nil {
		t.Fatal(err)
	}
	got := seenOfKuberelay(t, func(cmd *exec.Cmd) {
		cmd.Stdin, cmd.SysProcAttr = side, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	}, "--kubeconfig="+w.kubeconfig("", "exec: {PLUGIN}"))
	if !strings.Contains(got, "Bearer 1234") {
		t.Errorf("%s, want the token that was typed", got)
	}
}

func TestKubercSaysWhichPluginsMayRun(t *testing.T) {
	const head = "apiVersion: kubectl.config.k8s.io/v1beta1\nkind: Preference\ncredentialPluginPolicy: "
	v1 := strings.Replace(head, "v1beta1", "v1", 1)
	w := newWitness(t)
	path := w.kubeconfig("", "exec: {PLUGIN, args: [token]}")
	for name, c := range map[string]struct {
		text, flag, variable string
		runs                 bool
	}{
		"none may":                    {head + "DenyAll", "", "", false},
		"in the second document":      {"# mine\n---\nkind: Other\n---\n" + head + "DenyAll", "", "", false},
		"another may":                 {head + "Allowlist\ncredentialPluginAllowlist: [{command: aws}]", "", "", false},
		"this one may":                {head + "Allowlist\ncredentialPluginAllowlist: [{command: DIR/plugin}]", "", "", true},
		"by the older field":          {head + "Allowlist\ncredentialPluginAllowlist: [{name: DIR/plugin}]", "", "", true},
		"a misspelt list":             {head + "Allowlist\ncredentialPluginAllow: [{command: DIR/plugin}]", "", "", false},
		"none may in v1":              {v1 + "DenyAll", "", "", false},
		"a named file of v1":          {v1 + "Allowlist\ncredentialPluginAllowlist: [{command: DIR/plugin}]", "DIR/.kube/kuberc", "", true},
		"v1 lacks the older field":    {v1 + "Allowlist\ncredentialPluginAllowlist: [{name: DIR/plugin}]", "", "", false},
		"turned off":                  {head + "DenyAll", "", "off", true},
		"the flag goes first":         {head + "DenyAll", "DIR/empty", "DIR/.kube/kuberc", true},
		"a named file that is absent": {"", "", "DIR/missing", false},
		"a named file that is broken": {"{", "DIR/.kube/kuberc", "", false},
		"the default one is broken":   {"{", "", "", true},
	} {
		t.Run(name, func(t *testing.T) {
			if err := os.MkdirAll(filepath.Join(w.dir, ".kube"), 0o700); err != nil {
				t.Fatal(err)
			}
			write(t, filepath.Join(w.dir, ".kube", "kuberc"), w.replacer.Replace(c.text))
			got := seenOfKuberelay(t, func(cmd *exec.Cmd) {
				cmd.Env = append(cmd.Env, "HOME="+w.dir, "KUBERC="+w.replacer.Replace(c.variable))
				cmd.Env = append(cmd.Env, "KUBECTL_KUBERC=false") // has no effect, as in kubectl 1.38
			}, "--kubeconfig="+path, "--kuberc="+w.replacer.Replace(c.flag))
			if (got != refused) != c.runs {
				t.Errorf("%s, want that the plugin runs: %t", got, c.runs)
			}
		})
	}
}
