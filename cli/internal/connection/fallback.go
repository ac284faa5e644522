package connection

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// fallbackServer is what client-go uses, silently, if nothing names a server.
const fallbackServer = "http://localhost:8080"

// newClientConfig is a variable because a test cannot put a service account at the path where client-go looks for it.
var newClientConfig = clientcmd.NewNonInteractiveDeferredLoadingClientConfig

// Fallback returns a warning if the last load found no server and used [fallbackServer]. Otherwise it returns "".
func (c *Flags) Fallback() string {
	if why := c.noServer.Load(); why != nil && *why != "" {
		return *why + "; using localhost:8080"
	}
	return ""
}

// whyNoServer says why a kubeconfig leads to no server. It returns "" if it does lead to one.
func (c *Flags) whyNoServer(kubeconfig clientcmd.ClientConfig) string {
	if !slices.ContainsFunc(c.Rules().GetLoadingPrecedence(), command.Exists) {
		return "no kubeconfig found (KUBECONFIG, ~/.kube/config)"
	}
	k, _ := kubeconfig.RawConfig() // it has been loaded
	context := cmp.Or(c.Overrides.CurrentContext, k.CurrentContext)
	cluster := c.Overrides.Context.Cluster
	if cluster == "" {
		if _, _, err := kubecred.ReadContext(kubeconfig, context); err != nil {
			return err.Error()
		}
		cluster = k.Contexts[context].Cluster
	}
	subject := kubecred.Describe(kubeconfig)
	switch entry := k.Clusters[cluster]; {
	case entry == nil:
		names := message.OneLine(message.List(slices.Sorted(maps.Keys(k.Clusters))))
		return fmt.Sprintf("%s has no cluster %.100q, which its context %.100q names: correct that context (the clusters are: %.300s)",
			subject, cluster, context, cmp.Or(names, "none"))
	case entry.Server == "":
		return fmt.Sprintf("%s has no server for the cluster %.100q: set one with kubectl config set-cluster", subject, cluster)
	}
	return ""
}

// lostServer is the error of a followed kubeconfig that no longer leads to a server.
func (c *Flags) lostServer() error {
	text := "the kubeconfig's context has no cluster with a server: correct it, or choose another with kubectl config use-context"
	if name, _, _ := c.CurrentContext(); name == "" {
		text = "the kubeconfig has no current context: choose one with kubectl config use-context"
	}
	return UnusableError{errors.New(text), text}
}

// withoutRequestFlags returns the overrides without the flags that name neither a server nor a credential. client-go
// uses a pod's service account only if its result equals its default, so each of these would turn that off.
func withoutRequestFlags(o clientcmd.ConfigOverrides) *clientcmd.ConfigOverrides {
	o.Timeout = ""
	o.ClusterInfo.DisableCompression = false
	o.ClusterInfo.ProxyURL = ""
	o.AuthInfo.Impersonate = ""
	o.AuthInfo.ImpersonateUID = ""
	o.AuthInfo.ImpersonateGroups = nil
	o.AuthInfo.ImpersonateUserExtra = nil
	return &o
}

// serviceAccount returns the connection of the pod's service account, with the request flags of loaded. It returns nil
// outside a pod, and if this or an earlier load has found a server.
func (c *Flags) serviceAccount(loaded *rest.Config, noServer string, o clientcmd.ConfigOverrides) *rest.Config {
	if noServer == "" || c.servers || c.ownServer.Load() {
		return nil
	}
	account, err := newClientConfig(c.Loader(), withoutRequestFlags(o)).ClientConfig()
	if err != nil || account.Host == fallbackServer {
		return nil
	}
	account.DisableCompression = loaded.DisableCompression
	account.Proxy = loaded.Proxy
	account.Impersonate = loaded.Impersonate
	return account
}

// namedKubeconfig describes what the user has named that may mean another cluster than the pod's: a cluster, or a
// file that is missing. It returns "" if there is nothing, as in a file that only sets the namespace.
func (c *Flags) namedKubeconfig(kubeconfig clientcmd.ClientConfig) string {
	files := c.Rules().GetLoadingPrecedence()
	isMissing := func(path string) bool { return path != "" && !command.Exists(path) }
	k, _ := kubeconfig.RawConfig() // it has been loaded
	context := cmp.Or(k.Contexts[cmp.Or(c.Overrides.CurrentContext, k.CurrentContext)], new(api.Context))
	if len(k.Clusters) > 0 || cmp.Or(c.Overrides.Context.Cluster, context.Cluster) != "" {
		return message.OneLine(cmp.Or(strings.Join(slices.DeleteFunc(files, isMissing), " or "), "--cluster"))
	}
	if i := slices.IndexFunc(files, isMissing); i >= 0 && os.Getenv(clientcmd.RecommendedConfigPathEnvVar) != "" {
		return "the missing kubeconfig " + message.OneLine(files[i])
	}
	return ""
}
