//go:build slow

package sim

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/kube/pin"
)

// Rule: a proxy keeps the cluster that it started with, whatever happens to its kubeconfig.

// judgeOneCluster reports a client's request at the second cluster's own address. A proxy can
// have that address only from a kubeconfig that was changed after the proxy's start.
func (w *world) judgeOneCluster(l *link, r *http.Request, id string) {
	w.finding("one cluster for the life of a command", "%s sent %s %s of %s to the cluster of its changed kubeconfig", l.from.name, r.Method, r.URL.Path, id)
}

// kubeconfigEdit is what a user has done to the kubeconfig of a running proxy.
type kubeconfigEdit uint8

const (
	unedited kubeconfigEdit = iota
	switched                // kubectl config use-context
	swapped                 // the second cluster's admin.conf, with the same names, was copied over it
)

// atKubeconfigs edits the kubeconfigs of all proxies, and later restores them.
func atKubeconfigs(edit kubeconfigEdit) trouble {
	return everywhere(func(s scenario) bool { return s.Single || s.hasProxies() }, func(w *world, on bool) {
		current, proxies := unedited, slices.Collect(maps.Values(w.proxies))
		if on {
			current = edit
		}
		if w.Single {
			proxies = w.relays
		}
		for _, r := range proxies {
			r.order(func() { r.writeKubeconfig(current) })
		}
	})
}

const kubeconfigForm = `apiVersion: v1
kind: Config
current-context: %s
contexts:
- {name: admin, context: {cluster: kubernetes, user: admin}}
- {name: other, context: {cluster: other, user: admin}}
clusters:
- {name: kubernetes, cluster: %s}
- {name: other, cluster: %s}
users:
- {name: admin, user: {token: %q}}
`

func (r *relay) kubeconfig() string { return r.name() + ".kubeconfig" }

func (r *relay) writeKubeconfig(edit kubeconfigEdit) {
	secure := func(url string, by authorityOf) string {
		return fmt.Sprintf("{server: %q, certificate-authority-data: %s}", url, base64.StdEncoding.EncodeToString(by.pem))
	}
	context, own, token := "admin", fmt.Sprintf("{server: %q}", r.servers[0].url()), ""
	if r.owner != "" {
		own, token = secure(r.relays[0].advertiseURL(), authority()), tokenOf(r.owner)
	}
	other := secure("https://"+otherAddress+":6443", otherAuthority())
	switch edit {
	case switched:
		context = "other"
	case swapped:
		own = other
	case unedited:
	}
	r.put(r.kubeconfig(), fmt.Sprintf(kubeconfigForm, context, own, other, token))
}

// commandCluster is the cluster of a `kuberelay proxy` that starts now, with its own kubeconfig.
func (r *relay) commandCluster() config.Cluster {
	r.writeKubeconfig(unedited)
	var kept pin.Context
	kept.LogTo(r.log.Named(r.name()))
	cfg, _, err := config.DefaultProxyFlags().Configuration(withoutEgressProxy(config.Connection{
		Load: func() (*rest.Config, error) {
			none := &clientcmd.ConfigOverrides{}
			loader := kept.Loader(&clientcmd.ClientConfigLoadingRules{ExplicitPath: r.path(r.kubeconfig())}, none)
			return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(loader, none).ClientConfig()
		},
		Files: func() []string { return []string{r.path(r.kubeconfig())} },
	}))
	if err != nil {
		panic(err)
	}
	return cfg.Clusters[0]
}
