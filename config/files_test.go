package config

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// problemsOf loads what is installed after a change to its directory, and
// returns the problems without the directory's name.
func problemsOf(t *testing.T, spoil func(directory string), change ...func(string) string) string {
	t.Helper()
	directory, file := installed(t, change...)
	if spoil != nil {
		spoil(directory)
	}
	_, err := Load(file)
	return strings.ReplaceAll(text(err), directory, "")
}

func TestConfiguredFilesAreChecked(t *testing.T) {
	remove := func(name string) func(string) {
		return func(directory string) {
			if err := os.Remove(directory + name); err != nil {
				t.Error(err)
			}
		}
	}
	open := func(name string, mode os.FileMode) func(string) {
		return func(directory string) {
			if err := os.Chmod(directory+name, mode); err != nil {
				t.Error(err)
			}
		}
	}
	fill := func(name, content string) func(string) {
		return func(directory string) { write(t, directory+name, content) }
	}
	for _, tc := range []struct {
		name  string
		spoil func(string)
		want  []string // parts of each line
	}{
		{"a kubeconfig that is missing", remove("prod.kubeconfig"), []string{"config.yaml:9: clusters[0].kubeconfig.path: stat prod.kubeconfig: no such file or directory"}},
		{"a kubeconfig that others can read", open("prod.kubeconfig", 0o644), []string{"config.yaml:9: clusters[0].kubeconfig.path: prod.kubeconfig can be read or written by others (mode 0644)"}},
		{"a kubeconfig that is none", fill("prod.kubeconfig", "token: very-secret: x"), []string{"config.yaml:9: clusters[0].kubeconfig: prod.kubeconfig is not a valid kubeconfig: check it with kubectl config view --kubeconfig=prod.kubeconfig"}},
		{"a kubeconfig without the context", fill("prod.kubeconfig", strings.Replace(kubeconfigYAML, "- {name: prod,", "- {name: dev,", 1)), []string{`kubeconfig prod.kubeconfig has no context "prod"`}},
		{"a token file that is missing", remove("prod.token"), []string{"credentials[0].tokenFile: stat prod.token: no such file or directory"}},
		{"a token file that the group can read", open("prod.token", 0o640), []string{"credentials[0].tokenFile: prod.token can be read or written by others (mode 0640)"}},
		{"a key that others can read", open("tls.key", 0o604), []string{
			"credentials[1].clientCertificate.keyFile: tls.key can be read or written by others (mode 0604)",
			"listeners[0].tls.keyFile: tls.key can be read or written by others (mode 0604)",
		}},
		{"certificates that others can write", open("tls.crt", 0o666), []string{
			"credentials[1].clientCertificate", "clients[0].match[3].oidc.caFile",
			"listeners[0].tls.certFile: tls.crt can be written by others (mode 0666)", "listeners[0].tls.clientCAFile: tls.crt can be written by others (mode 0666)",
		}},
		{"a certificate that others can read", open("tls.crt", 0o644), nil},
		{"a certificate that is missing", remove("tls.crt"), []string{
			"credentials[1].clientCertificate", "clients[0].match[3].oidc.caFile", "listeners[0].tls.certFile: cannot be used: open tls.crt", "listeners[0].tls.clientCAFile: open tls.crt",
		}},
		{"a certificate and its key that are missing", func(directory string) {
			remove("tls.crt")(directory)
			remove("tls.key")(directory)
		}, []string{
			"credentials[1].clientCertificate.keyFile", "clients[0].match[3].oidc.caFile",
			"listeners[0].tls.certFile: stat tls.crt: no such file or directory", "listeners[0].tls.keyFile: stat tls.key: no such file or directory", "listeners[0].tls.clientCAFile",
		}},
		{"a certificate of another key", func(directory string) {
			certificate, _ := keyPair()
			write(t, directory+"tls.crt", certificate)
		}, []string{"credentials[1].clientCertificate", "listeners[0].tls.certFile: cannot be used: tls: private key does not match public key"}},
		{"a certificate that is none", fill("tls.crt", "-"), []string{
			"credentials[1].clientCertificate", "clients[0].match[3].oidc.caFile", "listeners[0].tls.certFile: cannot be used", "listeners[0].tls.clientCAFile: tls.crt does not contain a PEM certificate",
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got := problemsOf(t, tc.spoil)
			lines := strings.Split(got, "\n")
			if got == "" {
				lines = nil
			}
			if len(lines) != len(tc.want) {
				t.Fatalf("problems:\n%s\nwant %d", got, len(tc.want))
			}
			for i, want := range tc.want {
				if !strings.Contains(lines[i], want) {
					t.Errorf("problem %q, want %q in it", lines[i], want)
				}
			}
			if strings.Contains(got, "secret") {
				t.Errorf("problems repeat what is in a file:\n%s", got)
			}
		})
	}
}

func TestUnknownUnixUser(t *testing.T) {
	const nobody = "no-such-user-of-this-machine"
	_, file := installed(t, replace(t, "uid: 1003", "unixUser: "+nobody))
	c, err := Load(file)
	if err != nil {
		t.Fatal(err)
	}
	if absent := c.AbsentUsers(); len(absent) != 1 || !strings.Contains(absent[0], nobody) {
		t.Errorf("absent: %q, want the user", absent)
	}
	if _, err := Parse([]byte(strings.Replace(minimal, "uid: 2", "unixUser: "+nobody, 1)), "c.yaml"); err != nil {
		t.Errorf("Parse() = %v, want no lookup", err)
	}
}

func TestRevocationListsAreRead(t *testing.T) {
	ca := fakeapi.NewCA(t)
	with := func(text string) string {
		return regexp.MustCompile(`clientCAFile: (.*/)tls.crt`).ReplaceAllString(text, "clientCAFile: ${1}ca.crt, clientCRLFile: ${1}ca.crl")
	}
	file := func(content []byte) func(string) {
		return func(directory string) {
			write(t, directory+"ca.crt", string(ca.PEM))
			write(t, directory+"ca.crl", string(content))
		}
	}
	if got := problemsOf(t, file(fakeapi.NewCA(t).RevocationList(t, time.Now())), with); !strings.Contains(got, "listeners[0].tls.clientCRLFile: ca.crl: list 1, of \"CN=fakeapi-ca\": the CA of that name has not signed it") {
		t.Errorf("another authority's list: problems:\n%s", got)
	}
	for left, warns := range map[time.Duration]bool{time.Hour: true, -time.Hour: true, 24 * time.Hour: false} {
		directory, path := installed(t, with)
		file(ca.RevocationList(t, time.Now().Add(left)))(directory)
		c, err := Load(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.ExpiringRevocations(time.Now()); (len(got) == 1) != warns {
			t.Errorf("%v before it expires: warnings %q", left, got)
		}
	}
}

func TestTheFileOfAWebhookIsRead(t *testing.T) {
	file := t.TempDir() + "/url"
	with := func(text string) string { return text + "\nwebhook: {urlFile: " + file + "}\n" }
	for content, want := range map[string]string{"https://chat.example.org/very-secret\n": "", "very-secret": "webhook.urlFile: " + file + ": want https://HOST/PATH"} {
		write(t, file, content)
		if got := problemsOf(t, nil, with); (got == "") != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "very-secret") {
			t.Errorf("%q: problems:\n%s\nwant %s", content, got, want)
		}
	}
}

func TestMissingPlugin(t *testing.T) {
	got := problemsOf(t, nil, replace(t, "command: sh", "command: /no/such/plugin"))
	if !strings.Contains(got, "credentials[2].exec.command: ") || strings.Contains(got, "\n") {
		t.Errorf("problems:\n%s\nwant one of the plugin", got)
	}
}

func TestAServerOverHTTPIsRefusedIfTheKubeconfigUsesHTTPS(t *testing.T) {
	got := problemsOf(t, nil, replace(t, "https://10.0.0.12:6443", "http://10.0.0.12:6443"))
	if want := "config.yaml:11: clusters[0].servers[1]: uses http, but the kubeconfig's server uses https: its credential is never sent over http"; got != want {
		t.Errorf("problems:\n%s\nwant\n%s", got, want)
	}
}

// Whoever can write the audit log can remove events from it, and whoever can write the
// state file can lift a revocation.
func TestWrittenFilesThatOthersCanWriteAreRefused(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for field, path := range map[string]string{"audit.file": "/var/log/kuberelay/audit.jsonl", "stateFile": "/var/lib/kuberelay/state.json"} {
		ours := t.TempDir() + "/written"
		write(t, ours, "")
		if got := problemsOf(t, nil, replace(t, path, ours)); got != "" {
			t.Errorf("%s: problems:\n%s\nwant none", field, got)
		}
		if err := os.Chmod(ours, 0o666); err != nil {
			t.Fatal(err)
		}
		if got := problemsOf(t, nil, replace(t, path, ours)); !strings.Contains(got, field+": "+ours+" can be written by others (mode 0666)") {
			t.Errorf("%s: problems:\n%s\nwant the file's mode", field, got)
		}
		dir := filepath.Dir(ours)
		if err := errors.Join(os.Remove(ours), os.Chmod(dir, 0o777), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
			t.Fatal(err)
		}
		if got := problemsOf(t, nil, replace(t, path, ours)); !strings.Contains(got, field+": "+ours+" is in a directory that others can write") {
			t.Errorf("%s: problems:\n%s\nwant the directory", field, got)
		}
	}
}

// TestFilesOfAnotherUser changes the owner of each trusted file, who could then
// write it.
func TestFilesOfAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Log("files can be given away by root alone: see TestOwners in internal/os/fileperm for the rule")
		return
	}
	for name, want := range map[string]string{
		"prod.kubeconfig": "clusters[0].kubeconfig.path: prod.kubeconfig is owned by user ID 1001, who could make kuberelay run programs as root",
		"prod.token":      "credentials[0].tokenFile: prod.token is owned by user ID 1001",
		"tls.crt":         "listeners[0].tls.clientCAFile: tls.crt is owned by user ID 1001",
		"tls.key":         "listeners[0].tls.keyFile: tls.key is owned by user ID 1001",
	} {
		got := problemsOf(t, func(directory string) {
			if err := os.Chown(directory+name, 1001, -1); err != nil {
				t.Error(err)
			}
		})
		if !strings.Contains(got, want) {
			t.Errorf("%s: problems:\n%s\nwant %q", name, got, want)
		}
	}
}

// Whoever can rename files there can bring back an older configuration, or answer operators.
func TestDirectoriesThatOthersCanWriteAreRefused(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	open := func(dir string) {
		if err := errors.Join(os.Chmod(dir, 0o777), os.Chmod(filepath.Join(dir, ".."), 0o755)); err != nil {
			t.Fatal(err)
		}
	}
	const want = "is in a directory that others can write"
	if got := problemsOf(t, open); !strings.Contains(got, want) {
		t.Errorf("the configuration's: problems:\n%s\nwant %q", got, want)
	}
	run := t.TempDir()
	open(run)
	if got := problemsOf(t, nil, replace(t, "/run/kuberelay/admin.sock", run+"/s")); !strings.Contains(got, "admin.controlSocket: "+run+"/s "+want) {
		t.Errorf("the control socket's: problems:\n%s\nwant %q", got, want)
	}
}
