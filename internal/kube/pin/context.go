package pin

import (
	"cmp"
	"fmt"
	"sync"

	"go.uber.org/zap"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// Context pins the context that a kubeconfig had when it was first loaded. The zero value is ready, and its
// methods are safe for concurrent use.
type Context struct {
	mu       sync.Mutex // guards what follows
	log      *zap.Logger
	loaded   bool
	name     string       // "": the kubeconfig had no current context
	entry    *api.Context // as last seen; nil: never
	replaced string       // see replacedByFlags
	current  string       // the file's current-context at the last load
}

// LogTo sets the logger for warnings that the file's current-context has changed.
func (p *Context) LogTo(log *zap.Logger) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.log = log
}

// Loader returns a loader whose kubeconfigs always have the same current context. overrides are the
// command's flags. The loader fails if the context can no longer be used; [Cluster.Load] reports
// that.
func (p *Context) Loader(from clientcmd.ClientConfigLoader, overrides *clientcmd.ConfigOverrides) clientcmd.ClientConfigLoader {
	return loader{from, p, overrides}
}

type loader struct {
	clientcmd.ClientConfigLoader
	context   *Context
	overrides *clientcmd.ConfigOverrides
}

// Load implements clientcmd.ClientConfigLoader.
func (l loader) Load() (*api.Config, error) {
	k, err := l.ClientConfigLoader.Load()
	if err != nil {
		return nil, err
	}
	current := k.CurrentContext
	log, reason := l.context.apply(k, l.overrides)
	if reason != "" {
		elsewhere := &elsewhereError{reason: reason}
		for _, user := range k.AuthInfos {
			elsewhere.tokenFiles = append(elsewhere.tokenFiles, user.TokenFile)
		}
		return nil, elsewhere
	}
	if log != nil {
		log.Warn("the kubeconfig's current context has changed; staying with the context that this command started with. "+howToSwitch,
			zap.String("context", k.CurrentContext), zap.String("current-context", current))
	}
	return k, nil
}

// apply sets k's current context to the pinned context, or returns the reason why k cannot be used. If the
// file's current-context has just changed to another context, it returns the logger for the caller's
// warning.
func (p *Context) apply(k *api.Config, overrides *clientcmd.ConfigOverrides) (log *zap.Logger, reason string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.loaded {
		p.loaded = true
		p.name = cmp.Or(overrides.CurrentContext, k.CurrentContext)
		p.replaced = replacedByFlags(k, k.Contexts[p.name], overrides)
	}
	entry := k.Contexts[p.name]
	if entry == nil && p.entry != nil {
		// After kubectl config rename-context, the cluster and the user are still there.
		entry = p.entry.DeepCopy()
		userGone := entry.AuthInfo != "" && k.AuthInfos[entry.AuthInfo] == nil
		if k.Clusters[entry.Cluster] == nil || userGone {
			return nil, fmt.Sprintf("it no longer has the context %q", p.name)
		}
		k.Contexts[p.name] = entry
	}
	if replacedByFlags(k, entry, overrides) != p.replaced {
		return nil, "the server or the CA that a flag replaces has changed, so the credential may be another cluster's"
	}
	if k.CurrentContext != p.current && k.CurrentContext != p.name && overrides.CurrentContext == "" {
		log = p.log
	}
	p.entry = entry.DeepCopy()
	p.current = k.CurrentContext
	k.CurrentContext = p.name
	return log, ""
}

// replacedByFlags returns those values of the context's cluster that flags replace. [Cluster] never
// sees them, and so would take another cluster's file for a renewal of the credential.
func replacedByFlags(k *api.Config, context *api.Context, overrides *clientcmd.ConfigOverrides) (values string) {
	name := overrides.Context.Cluster
	if context != nil {
		name = cmp.Or(name, context.Cluster)
	}
	cluster := k.Clusters[name]
	flags := overrides.ClusterInfo
	if cluster == nil {
		return ""
	}
	if flags.Server != "" {
		values = cluster.Server
	}
	if flags.CertificateAuthority != "" || flags.InsecureSkipTLSVerify {
		values += cluster.CertificateAuthority + string(cluster.CertificateAuthorityData)
	}
	return values
}
