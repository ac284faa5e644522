package setup

import (
	"slices"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
)

// sharedFiles returns the paths of the files that a configuration reads, other than the host's own
// certificates. Some of them are "".
func sharedFiles(cfg *config.Configuration) []string {
	return slices.Concat(caFiles(cfg), clusterCAFiles(cfg), verbatimFiles(cfg))
}

// caFiles returns the shared files of which only the certificates matter.
func caFiles(cfg *config.Configuration) []string {
	all := []string{cfg.Gossip.Relay.CAFile}
	for i := range cfg.Credentials {
		if k := cfg.Credentials[i].Kubeconfig; k != nil {
			cas, _ := kubeconfigFiles(k.Path)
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

// clusterCAFiles returns the CA files of the clusters' kubeconfigs. Other hosts need them unchanged, because
// gossip.UpstreamID identifies an API server by all of such a file's PEM blocks.
func clusterCAFiles(cfg *config.Configuration) (all []string) {
	for i := range cfg.Clusters {
		cas, _ := kubeconfigFiles(cfg.Clusters[i].Kubeconfig.Path)
		all = append(all, cas...)
	}
	return all
}

// verbatimFiles returns the shared files of which other hosts need more than the certificates.
func verbatimFiles(cfg *config.Configuration) []string {
	all := append([]string{cfg.Webhook.URLFile}, cfg.Gossip.SecretKeyFiles...)
	for i := range cfg.Clusters {
		_, others := kubeconfigFiles(cfg.Clusters[i].Kubeconfig.Path)
		all = append(all, others...)
	}
	for i := range cfg.Credentials {
		c := &cfg.Credentials[i]
		all = append(all, c.TokenFile)
		if c.ClientCertificate != nil {
			all = append(all, c.ClientCertificate.CertFile, c.ClientCertificate.KeyFile)
		}
		if c.Kubeconfig != nil {
			_, others := kubeconfigFiles(c.Kubeconfig.Path)
			all = append(all, others...)
		}
	}
	for i := range cfg.Listeners {
		if t := cfg.Listeners[i].TLS; t != nil {
			all = append(all, t.ClientCRLFile)
		}
	}
	return all
}

// isOnlyCAFile reports whether the configuration needs nothing of a shared file but its certificates.
func isOnlyCAFile(cfg *config.Configuration, path string) bool {
	needed := verbatimFiles(cfg)
	for _, c := range hostCertificates(cfg) {
		needed = append(needed, c.keyFile)
	}
	return !containsFile(needed, path)
}

// kubeconfigFiles returns the CA files that a kubeconfig refers to. others has the kubeconfig itself, and its
// users' files, except exec plugins.
func kubeconfigFiles(path string) (cas, others []string) {
	others = []string{path}
	k, err := clientcmd.LoadFromFile(path)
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

// embedsCAKey reports whether text is a kubeconfig with a private key in a certificate-authority-data field.
func embedsCAKey(text []byte) bool {
	k, err := clientcmd.Load(text)
	if err != nil {
		return false
	}
	for _, cluster := range k.Clusters {
		if pemcert.HasKey(cluster.CertificateAuthorityData) {
			return true
		}
	}
	return false
}
