package config

import (
	"slices"

	"github.com/kuberelay/kuberelay/auth"
)

// SecretFiles returns the paths of the files that only kuberelay's user may read, sorted and
// without duplicates.
func (c *Configuration) SecretFiles() []string {
	paths := append([]string{c.Gossip.Relay.KeyFile, c.Webhook.URLFile}, c.Gossip.SecretKeyFiles...)
	for i := range c.Clusters {
		paths = append(paths, auth.CredentialConfig{Kubeconfig: &c.Clusters[i].Kubeconfig}.Files()...)
	}
	for i := range c.Credentials {
		paths = append(paths, c.Credentials[i].Files()...)
	}
	for i := range c.Listeners {
		if t := c.Listeners[i].TLS; t != nil {
			paths = append(paths, t.KeyFile)
		}
	}
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return path == "" })
}
