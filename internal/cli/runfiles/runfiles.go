// Package runfiles keeps the files of one kuberelay run in a private temporary directory: the
// listener's certificate, the command's kubeconfig, and kubectl's cache. None of them contains a
// credential for the cluster.
package runfiles

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
)

// Directory holds the files of one run.
type Directory struct {
	// CertFile and KeyFile are the listener's certificate for 127.0.0.1, and its key.
	CertFile, KeyFile string

	path      string
	authority []byte // the certificate in PEM; its key is stored nowhere
}

// Create makes the directory with a new certificate. An error leaves nothing behind.
func Create() (*Directory, error) {
	var listener authority.Pair
	issuer, err := authority.New()
	if err == nil {
		listener, err = issuer.Listener([]string{"127.0.0.1"}, authority.HostLifetime)
	}
	if err != nil {
		return nil, err
	}
	parent, _ := filepath.Abs(os.TempDir()) // the command may change its directory
	path, err := os.MkdirTemp(parent, "kuberelay-run-")
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary directory: %w; set TMPDIR to a directory that you can write", err)
	}
	d := &Directory{CertFile: filepath.Join(path, "tls.crt"), KeyFile: filepath.Join(path, "tls.key"), path: path, authority: issuer.Pair().Certificate}
	if err := errors.Join(os.WriteFile(d.CertFile, listener.Certificate, 0o600), os.WriteFile(d.KeyFile, listener.Key, 0o600)); err != nil {
		return nil, errors.Join(err, d.Remove())
	}
	return d, nil
}

// Remove deletes the directory with all that is in it.
func (d *Directory) Remove() error { return os.RemoveAll(d.path) }

// Access is what the command's kubeconfig says.
type Access struct {
	// Address is the listener's host:port, and Token the bearer token that it accepts.
	Address, Token string
	// ContextName and Context are the user's own, so that prompts and scripts find the names that
	// they know. An empty name becomes "default".
	ContextName string
	Context     api.Context
}

// WriteKubeconfig writes the command's kubeconfig, and returns the variables to add to the
// command's environment.
func (d *Directory) WriteKubeconfig(a Access) (environment []string, err error) {
	const unnamed = "default"
	name, cluster, user := cmp.Or(a.ContextName, unnamed), cmp.Or(a.Context.Cluster, unnamed), cmp.Or(a.Context.AuthInfo, unnamed)
	path := filepath.Join(d.path, "kubeconfig")
	err = clientcmd.WriteToFile(api.Config{
		CurrentContext: name,
		Contexts:       map[string]*api.Context{name: {Cluster: cluster, AuthInfo: user, Namespace: a.Context.Namespace}},
		Clusters:       map[string]*api.Cluster{cluster: {Server: "https://" + a.Address, CertificateAuthorityData: d.authority}},
		AuthInfos:      map[string]*api.AuthInfo{user: {Token: a.Token}},
	}, path)
	// kubectl and Helm keep a cache for each host:port. In the home directory, every run would
	// leave one behind, and a later run on the same port could find that of another cluster.
	return []string{"KUBECONFIG=" + path, "KUBECACHEDIR=" + filepath.Join(d.path, "cache")}, err
}

// ShareDiscovery makes kubectl keep its discovery cache for the listener's address in a directory
// below cache, which all runs for the same cluster share. cluster is any text that identifies the
// cluster. After an error, kubectl only starts more slowly.
//
// Source: k8s.io/cli-runtime, pkg/genericclioptions/config_flags.go, computeDiscoverCacheDir.
func (d *Directory) ShareDiscovery(address, cache, cluster string) error {
	sum := sha256.Sum256([]byte(cluster))
	shared := filepath.Join(cache, "discovery", hex.EncodeToString(sum[:16]))
	link := filepath.Join(d.path, "cache", "discovery", strings.ReplaceAll(address, ":", "_"))
	if err := errors.Join(os.MkdirAll(shared, 0o700), os.MkdirAll(filepath.Dir(link), 0o700)); err != nil {
		return err
	}
	return os.Symlink(shared, link)
}
