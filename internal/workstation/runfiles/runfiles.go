// Package runfiles keeps the files of one kuberelay run in a private temporary directory: the
// listener's certificate, the command's kubeconfig, and kubectl's cache. None of them contains a
// credential for the cluster. The package also points the command at these files, through its environment
// and a shell start-up file, refuses requests for the user's other contexts, notices if the command rewrites its
// kubeconfig, and keeps what the command has saved there.
package runfiles

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
)

const loopback = "127.0.0.1"

// Directory holds the files of one run.
type Directory struct {
	// CertFile and KeyFile are the listener's certificate for 127.0.0.1, and its key.
	CertFile, KeyFile string

	path      string
	authority []byte // the CA certificate in PEM; its key is stored nowhere
	release   func() // see [Directory.keepFromCleaners]

	context, token string       // of the kubeconfig, once that is written
	written        []byte       // the kubeconfig's original content
	replaced       []byte       // the content that [Directory.restoreKubeconfig] has overwritten
	unsaved        bool         // [Directory.KeepSaved] has failed
	servers        []string     // the URLs of its clusters
	refuser        *http.Server // refuses requests for the other contexts; nil if there are none
	refusing       sync.WaitGroup
}

// Create makes the directory with a new certificate. An error leaves nothing behind.
func Create() (*Directory, error) {
	var listener authority.Pair
	issuer, err := authority.New()
	if err == nil {
		listener, err = issuer.Listener([]string{loopback}, authority.HostLifetime)
	}
	if err != nil {
		return nil, err
	}
	parent, _ := filepath.Abs(os.TempDir()) // the command may change its directory
	path, err := os.MkdirTemp(parent, "kuberelay-run-")
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary directory: %w; set TMPDIR to a directory that you can write", err)
	}
	d := &Directory{
		CertFile: filepath.Join(path, "tls.crt"), KeyFile: filepath.Join(path, "tls.key"), path: path,
		authority: issuer.Pair().Certificate,
	}
	d.release = d.keepFromCleaners()
	defer d.advanceAccessTimes()
	err = errors.Join(os.WriteFile(d.CertFile, listener.Certificate, 0o600), os.WriteFile(d.KeyFile, listener.Key, 0o600))
	if err != nil {
		return nil, errors.Join(err, d.Remove())
	}
	return d, nil
}

// Remove stops the server of the other contexts, and deletes the directory with all that is in it, unless
// [Directory.KeepSaved] has failed.
func (d *Directory) Remove() error {
	if d.refuser != nil {
		_ = d.refuser.Close() // nobody waits for its responses
		d.refusing.Wait()
	}
	d.release()
	if d.unsaved {
		return nil
	}
	return os.RemoveAll(d.path)
}

// Access is what the command's kubeconfig says.
type Access struct {
	// Address is the listener's host:port, and Token the bearer token that it accepts.
	Address, Token string
	// ContextName and Context are the user's own, so that prompts and scripts find the names that
	// they know. An empty name becomes "default".
	ContextName string
	Context     api.Context
	// Contexts are the names of all of the user's contexts.
	Contexts []string
}

// Unnamed stands in for the name of a context, cluster or user that has none.
const Unnamed = "default"

// refusedPrefix begins the name of the cluster of each of the user's other contexts.
const refusedPrefix = "refused-by-kuberelay-run/"

// WriteKubeconfig writes the command's kubeconfig. If the user has other contexts, it starts a
// server that refuses their requests.
func (d *Directory) WriteKubeconfig(a Access) error {
	name := cmp.Or(a.ContextName, Unnamed)
	cluster := cmp.Or(a.Context.Cluster, Unnamed)
	user := cmp.Or(a.Context.AuthInfo, Unnamed)
	d.context = name
	d.token = a.Token
	k := api.Config{
		CurrentContext: name,
		Contexts:       map[string]*api.Context{name: {Cluster: cluster, AuthInfo: user, Namespace: a.Context.Namespace}},
		Clusters: map[string]*api.Cluster{cluster: {
			Server: "https://" + a.Address, CertificateAuthorityData: d.authority,
		}},
		AuthInfos: map[string]*api.AuthInfo{user: {Token: a.Token}},
	}
	others := slices.DeleteFunc(slices.Clone(a.Contexts), func(other string) bool { return other == name })
	if len(others) > 0 {
		address, err := d.refuseContexts(others)
		if err != nil {
			return fmt.Errorf("cannot listen for the other contexts: %w", err)
		}
		for i, other := range others {
			refused := refusedPrefix + other
			k.Contexts[other] = &api.Context{Cluster: refused, AuthInfo: user}
			k.Clusters[refused] = &api.Cluster{
				Server: "https://" + address + contextPath + strconv.Itoa(i), CertificateAuthorityData: d.authority,
			}
		}
	}
	for _, cluster := range k.Clusters {
		d.servers = append(d.servers, cluster.Server)
	}
	var err error
	if d.written, err = clientcmd.Write(k); err != nil {
		return err
	}
	defer d.advanceAccessTimes()
	return os.WriteFile(d.kubeconfig(), d.written, 0o600)
}

func (d *Directory) kubeconfig() string { return filepath.Join(d.path, "kubeconfig") }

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
