package configdir

import (
	"path/filepath"
	"slices"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// SharedFiles returns the paths of the files that a configuration reads, other than the host's own
// certificates. Some of them are "".
func SharedFiles(cfg *config.Configuration) []string {
	return slices.Concat(CAFiles(cfg), ClusterCAFiles(cfg), VerbatimFiles(cfg))
}

// CAFiles returns the shared files of which only the certificates matter.
func CAFiles(cfg *config.Configuration) []string {
	all := []string{cfg.Gossip.Relay.CAFile}
	for i := range cfg.Credentials {
		if k := cfg.Credentials[i].Kubeconfig; k != nil {
			cas, _ := KubeconfigFiles(k.Path)
			all = append(all, cas...)
		}
	}
	for i := range cfg.Issuers {
		all = append(all, cfg.Issuers[i].CAFile)
	}
	for i := range cfg.Clients {
		for _, m := range cfg.Clients[i].Match {
			if m.OIDC != nil {
				all = append(all, m.OIDC.CAFile)
			}
		}
	}
	for i := range cfg.Listeners {
		if t := cfg.Listeners[i].TLS; t != nil {
			all = append(all, t.ClientCAFile)
		}
	}
	return all
}

// ClusterCAFiles returns the CA files of the clusters' kubeconfigs. Other hosts need them unchanged, because
// gossip.UpstreamID identifies an API server by all of such a file's PEM blocks.
func ClusterCAFiles(cfg *config.Configuration) (all []string) {
	for i := range cfg.Clusters {
		cas, _ := KubeconfigFiles(cfg.Clusters[i].Kubeconfig.Path)
		all = append(all, cas...)
	}
	return all
}

// VerbatimFiles returns the shared files of which other hosts need more than the certificates.
func VerbatimFiles(cfg *config.Configuration) []string {
	all := append([]string{cfg.Webhook.URLFile}, cfg.Gossip.SecretKeyFiles...)
	for i := range cfg.Clusters {
		_, others := KubeconfigFiles(cfg.Clusters[i].Kubeconfig.Path)
		all = append(all, others...)
	}
	for i := range cfg.Credentials {
		_, others := FilesOfCredential(cfg.Credentials[i])
		all = append(all, others...)
	}
	for i := range cfg.Listeners {
		if t := cfg.Listeners[i].TLS; t != nil {
			all = append(all, t.ClientCRLFile)
		}
	}
	return all
}

// FilesOfCredential is like [KubeconfigFiles], for a credential of any kind. No path is "".
func FilesOfCredential(c auth.CredentialConfig) (cas, others []string) {
	switch {
	case c.Kubeconfig != nil:
		cas, others = KubeconfigFiles(c.Kubeconfig.Path)
	case c.ClientCertificate != nil:
		others = []string{c.ClientCertificate.CertFile, c.ClientCertificate.KeyFile}
	default:
		others = []string{c.TokenFile}
	}
	isEmpty := func(path string) bool { return path == "" }
	return slices.DeleteFunc(cas, isEmpty), slices.DeleteFunc(others, isEmpty)
}

// BundledPaths returns the shared files, and those that commands write for all hosts into dir. Some of them are "".
func BundledPaths(dir string, cfg *config.Configuration) []string {
	paths := append(SharedFiles(cfg), filepath.Join(dir, authority.CertFile))
	for _, name := range []string{PortsFile, StartsFile} {
		if record := filepath.Join(dir, name); filestate.Exists(record) {
			paths = append(paths, record)
		}
	}
	return paths
}

// IsInside reports whether a path is in a directory or below it. It follows no symlink.
func IsInside(dir, path string) bool {
	name, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(name)
}

// RoutineFiles returns the files of which every copy is as good as another, so that a change is no edit: the host's
// certificates and the clusters' tokens.
func RoutineFiles(dir string, cfg *config.Configuration) map[string]bool {
	routine := ClusterTokens(dir, cfg)
	for _, c := range HostCertificates(cfg) {
		routine[c.CertFile] = true
		routine[c.KeyFile] = true
	}
	return routine
}

// ClusterTokens returns the paths that kuberelay chooses for the tokens of a configuration's clusters.
func ClusterTokens(dir string, cfg *config.Configuration) map[string]bool {
	tokens := make(map[string]bool)
	for i := range cfg.Clusters {
		_, token := ClusterFiles(dir, EntryName(&cfg.Clusters[i]))
		tokens[token] = true
	}
	return tokens
}

// RenewableFiles returns the files that a job may renew on each host: revocation lists, and the credentials that no
// command of kuberelay writes. It maps each to all files of its credential.
func RenewableFiles(dir string, cfg *config.Configuration) map[string][]string {
	written := RoutineFiles(dir, cfg)
	credentials := slices.Clone(cfg.Credentials)
	for i := range cfg.Clusters {
		c := &cfg.Clusters[i]
		written[c.Kubeconfig.Path] = HealthTokenFile(c) != "" || HealthCredential(c) != nil
		credentials = append(credentials, auth.CredentialConfig{Kubeconfig: &c.Kubeconfig})
	}
	renewable := make(map[string][]string)
	for _, c := range credentials {
		if c.Kubeconfig != nil && usercred.IsFile(c.Kubeconfig.Path) {
			continue
		}
		_, files := FilesOfCredential(c)
		files = slices.DeleteFunc(files, func(path string) bool { return written[path] || !IsInside(dir, path) })
		for _, path := range files {
			renewable[path] = files
		}
	}
	for i := range cfg.Listeners {
		if t := cfg.Listeners[i].TLS; t != nil && t.ClientCRLFile != "" {
			renewable[t.ClientCRLFile] = []string{t.ClientCRLFile}
		}
	}
	return renewable
}

// KubeconfigFiles returns the CA files that a kubeconfig refers to. others has the kubeconfig itself, and its
// users' files, except exec plugins.
func KubeconfigFiles(path string) (cas, others []string) {
	others = []string{path}
	k, err := kubeconfigfile.Load(path)
	if err != nil || clientcmd.ResolveLocalPaths(k) != nil {
		return nil, others // reading it for the bundle, or loading the configuration, reports the problem
	}
	for _, cluster := range k.Clusters {
		cas = append(cas, cluster.CertificateAuthority)
	}
	for _, user := range k.AuthInfos {
		others = append(others, user.ClientCertificate, user.ClientKey, user.TokenFile)
	}
	return cas, others
}
