package configdir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const configText = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: DIR/prod.kubeconfig}}]
credentials:
- {name: prod, tokenFile: DIR/prod.token}
- {name: job, kubeconfig: {path: DIR/job.kubeconfig}}
- {name: pair, clientCertificate: {certFile: DIR/pair.crt, keyFile: DIR/pair.key}}
policies: [{name: pods, rules: [{verbs: [list], apiGroups: [""], resources: [pods]}]}]
listeners:
- name: api
  address: 127.0.0.1:8443
  cluster: prod
  mode: shared
  identify: [uid]
  hosts: [relay.example.org]
  tls: {certFile: DIR/tls.crt, keyFile: DIR/tls.key}
admin: {controlSocket: DIR/admin.sock}
clients: [{name: ann, match: [{uid: 4001}], grants: [{cluster: prod, credential: prod, policy: pods}]}]
`

const kubeconfigText = `apiVersion: v1
kind: Config
clusters: [{name: NAME, cluster: {server: "https://api.example.org", certificate-authority: NAME.ca}}]
users: [{name: NAME, user: {tokenFile: DIR/NAME.token}}]
contexts: [{name: NAME, context: {cluster: NAME, user: NAME}}]
current-context: NAME
`

// installation is a directory with a configuration file, and no running process.
type installation struct {
	t   *testing.T
	dir string
}

func newInstallation(t *testing.T) installation {
	t.Helper()
	dir, err := os.MkdirTemp("", "") // t.TempDir is too long for the path of a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	in := installation{t, dir}
	in.write(MainConfig, configText)
	for _, name := range []string{"prod", "job"} {
		in.write(name+".kubeconfig", strings.ReplaceAll(kubeconfigText, "NAME", name))
		in.write(name+".token", "token")
	}
	return in
}

func (in installation) path(name string) string { return filepath.Join(in.dir, name) }

func (in installation) write(name, text string) {
	in.t.Helper()
	if err := os.WriteFile(in.path(name), []byte(strings.ReplaceAll(text, "DIR", in.dir)), 0o600); err != nil {
		in.t.Fatal(err)
	}
}

func (in installation) open(name string) *Dir {
	in.t.Helper()
	d, err := Open(in.t.Context(), in.path(name))
	if err != nil {
		in.t.Fatal(err)
	}
	in.t.Cleanup(d.Unlock)
	return d
}

// names returns the sorted names of the files, each once.
func (in installation) names(paths []string) string {
	var names []string
	for _, path := range paths {
		if path != "" {
			names = append(names, strings.TrimPrefix(path, in.dir+"/"))
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}
