package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func TestInitWritesWhatCheckAccepts(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	const accounts = "POST /api/v1/namespaces/kube-system/serviceaccounts"
	s.Handle("GET /version", fakeapi.Text(200, `{"major":"1","minor":"34"}`))
	s.Handle(accounts, fakeapi.Text(201, "{}"))
	s.Handle(accounts+"/kuberelay/token", fakeapi.Text(201, `{"status":{"token":"very-secret","expirationTimestamp":"2001-02-03T00:00:00Z"}}`))
	s.Handle("POST /api/v1/namespaces/kube-system/secrets", fakeapi.Text(403, "{}"))
	dir := filepath.Join(t.TempDir(), "k")
	args := []string{"init", "--kubeconfig", s.Kubeconfig("admin"), "--users=alice,bob", "--dir", dir}
	r := run(t, "kuberelay", args...)
	if r.code != 0 || !strings.Contains(r.stdout, "resourceNames: [alice, bob], verbs: [impersonate]") || strings.Contains(r.stdout+r.stderr, "very-secret") {
		t.Fatalf("%+v", r)
	}
	for _, want := range []string{"issues none that lasts", "expires on 2001-02-03", "roles of their own", "serve --config=" + message.ShellWord(filepath.Join(dir, "config.yaml"))} {
		if !strings.Contains(r.stderr, want) {
			t.Errorf("no %q in\n%s", want, r.stderr)
		}
	}
	if r := run(t, "kuberelay", "check", "--config", filepath.Join(dir, "config.yaml")); r.code != 0 {
		t.Errorf("check: %+v", r)
	}
	if text, err := os.ReadFile(filepath.Join(dir, "kubeconfig")); err != nil || !strings.Contains(string(text), "certificate-authority-data") || !strings.Contains(string(text), "api.sock") {
		t.Errorf("the users' kubeconfig: %s, %v", text, err)
	}
	if r := run(t, "kuberelay", args...); r.code != 1 || r.stdout != "" || !strings.Contains(r.stderr, "config.yaml exists") {
		t.Errorf("a second time: %+v", r)
	}
}

func TestInitRefusesWrongFlags(t *testing.T) {
	for flags, want := range map[string]string{
		"--users=a --address=10.0.0.1":                 "--address needs --host",
		"--users=a --shared-name=k8s":                  "--shared-name needs --host",
		"--users=a --host=h --shared-name=https://k8s": "want a DNS name",
		"--name=a":                      "--users is missing",
		"--users=alice,root":            `"root" is not a person`,
		"--users=system:admin":          "is not a person",
		"--issuer=https://i --groups=a": "go together",
		"--issuer=https://i --client-id=k --groups=a,system:masters": "is not a group of people",
		"--issuer=https://i --client-id=k --groups=CN=a,Ou=b":        `"Ou=b" is a part of a distinguished name`,
		"--users=cn=ann,dc=example":                                  "is a part of a distinguished name",
		"--users=a --policy=all":                                     "want read-only or everything",
		"--users=a --service-account=relay":                          "want NAMESPACE/NAME",
	} {
		if r := run(t, "kuberelay", append([]string{"init"}, strings.Fields(flags)...)...); r.code != 2 || !strings.Contains(r.stderr, want) {
			t.Errorf("%s: %+v", flags, r)
		}
	}
}
