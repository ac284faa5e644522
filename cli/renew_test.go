package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestRenewSaysWhatItDidOrWhatToDo(t *testing.T) {
	dir := t.TempDir()
	certFile, keyFile, err := pki.NewAuthority("kuberelay", pki.Server("localhost")).Write(dir, "tls")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "config.yaml")
	if err := os.WriteFile(file, []byte(`apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: `+filepath.Join(dir, "prod.kubeconfig")+`}}]
clients: [{name: alice, match: [{uid: 1001}]}]
listeners: [{name: l, address: "127.0.0.1:0", mode: shared, identify: [uid], cluster: prod, tls: {certFile: `+certFile+`, keyFile: `+keyFile+`}}]
`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		ok   bool
		want string
	}{
		{[]string{"a", "b"}, false, "at most one argument"},
		{[]string{"a", "--kubeconfig=k"}, false, "leave out --kubeconfig"},
		{[]string{"--with-config"}, false, "--with-config needs a bundle"},
		{[]string{"--context=c"}, false, "--context needs --kubeconfig"},
		{[]string{filepath.Join(dir, "missing")}, false, "cannot read the bundle"},
		{[]string{file}, false, "this is not a bundle"},
		{[]string{"--kubeconfig=" + filepath.Join(dir, "missing")}, false, "cannot read the kubeconfig"},
		{nil, false, "add --replace-self-signed"},
		{[]string{"--replace-self-signed"}, true, "Renewed:\n  " + certFile + " is valid until "},
		{nil, true, "Renewed:\n  " + certFile + " is valid until "},
	} {
		r := run(t, "kuberelay", append([]string{"renew", "--config=" + file}, c.args...)...)
		if (r.code == 0) != c.ok || !strings.Contains(r.stderr, c.want) {
			t.Errorf("renew %q: %+v, want %q", c.args, r, c.want)
		}
	}
}

func TestReloadWarnsOfPeersThatDiffer(t *testing.T) {
	r := newOperated(t, admin.Status{
		Config: &admin.ConfigStatus{Hash: "1"},
		Peers:  []admin.PeerStatus{{Name: "b", State: admin.PeerAlive, ConfigHash: "2", ConfigDiffersIn: []string{"clients"}}},
	}, nil).execute(t, "reload")
	const want = "warning: b has a different configuration in clients\n" +
		"warning: to end the drift, copy the right configuration file and the files that it names to all hosts: " +
		"clusters, credentials, policies, issuers, clients and shareLimits must be equal, with their file paths and order\n"
	if r.code != 0 || r.stderr != want {
		t.Errorf("%+v, want %q", r, want)
	}
}
