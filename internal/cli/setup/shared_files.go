package setup

import (
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
)

// sharedFiles returns the paths of the files that a configuration reads, other than the host's own
// certificates. Some of them are "".
func sharedFiles(cfg *config.Configuration) []string {
	return append(caFiles(cfg), verbatimFiles(cfg)...)
}

// caFiles returns the shared files of which only the certificates matter.
func caFiles(cfg *config.Configuration) []string {
	all := []string{cfg.Gossip.Relay.CAFile}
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

// verbatimFiles returns the shared files that other hosts need unchanged. A kubeconfig's CA file is among them,
// because gossip.UpstreamID identifies an API server by all of that file's PEM blocks.
func verbatimFiles(cfg *config.Configuration) []string {
	all := append([]string{cfg.Webhook.URLFile}, cfg.Gossip.SecretKeyFiles...)
	for i := range cfg.Clusters {
		all = append(all, kubeconfigFiles(cfg.Clusters[i].Kubeconfig.Path)...)
	}
	for i := range cfg.Credentials {
		c := &cfg.Credentials[i]
		all = append(all, c.TokenFile)
		if c.ClientCertificate != nil {
			all = append(all, c.ClientCertificate.CertFile, c.ClientCertificate.KeyFile)
		}
		if c.Kubeconfig != nil {
			all = append(all, kubeconfigFiles(c.Kubeconfig.Path)...)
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

// kubeconfigFiles returns the path of a kubeconfig, and of the files that it refers to, except exec plugins.
func kubeconfigFiles(path string) []string {
	all := []string{path}
	k, err := clientcmd.LoadFromFile(path)
	if err != nil || clientcmd.ResolveLocalPaths(k) != nil {
		return all // reading it for the bundle, or loading the configuration, reports the problem
	}
	for _, user := range k.AuthInfos {
		user.Exec = nil
	}
	for _, named := range clientcmd.GetConfigFileReferences(k) {
		all = append(all, *named)
	}
	return all
}
