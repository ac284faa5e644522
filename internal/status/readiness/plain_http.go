package readiness

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
)

// NeverSent returns an error if a configured credential cannot be used with a cluster, because all its servers are reached
// over plain HTTP. server is the URL in the cluster's kubeconfig.
func NeverSent(credential string, cluster *config.Cluster, server string) error {
	encrypted := func(url string) bool { return !strings.HasPrefix(url, "http://") }
	if encrypted(server) || slices.ContainsFunc(cluster.Servers, encrypted) {
		return nil
	}
	return fmt.Errorf("the credential %s is never sent to cluster %s over plain HTTP, so its clients get 503: use an https URL",
		credential, cluster.Name)
}

// Warnings applies [NeverSent] to all grants. It reads the clusters' kubeconfigs.
func Warnings(c *config.Configuration) (warnings []string) {
	granted := map[[2]string]bool{}
	for i := range c.Clients {
		for _, g := range c.Clients[i].Grants {
			granted[[2]string{g.Cluster, g.Credential}] = true
		}
	}
	for i := range c.Clusters {
		loaded, err := c.Clusters[i].Connection.Load()
		for j := 0; j < len(c.Credentials) && err == nil; j++ { // loading the configuration reports the error
			if !granted[[2]string{c.Clusters[i].Name, c.Credentials[j].Name}] {
				continue
			}
			if unsent := NeverSent(c.Credentials[j].Name, &c.Clusters[i], loaded.Host); unsent != nil {
				warnings = append(warnings, unsent.Error())
			}
		}
	}
	return warnings
}
