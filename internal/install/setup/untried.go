package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// withUntried appends the cluster's other known API servers to a connection error. The commands of this
// package send writes and an administrator's credential, so they do not fail over to addresses that the
// user has not chosen. cfg may be nil. tried lists the URLs that were tried besides server.
func withUntried(err error, server *api.Cluster, cfg *config.Configuration, tried ...string) error {
	overrides := &clientcmd.ConfigOverrides{ClusterInfo: *server}
	e := endpointOf(clientcmd.NewDefaultClientConfig(api.Config{}, overrides).ClientConfig)
	if e == nil {
		return err
	}
	var known []string
	if dir, err := os.UserCacheDir(); err == nil {
		known = cachedServers(filepath.Join(dir, "kuberelay"), e)
	}
	known = append(known, configuredServers(cfg, upstream.HostPort(e.URL))...)
	tried = append(hostPorts(tried), upstream.HostPort(e.URL))
	known = slices.DeleteFunc(known, func(address string) bool { return slices.Contains(tried, address) })
	if len(known) == 0 {
		return err
	}
	slices.Sort(known)
	return fmt.Errorf("%w (not tried: the cluster's API servers at %s)", err, strings.Join(slices.Compact(known), ", "))
}

// verifyCredential calls [kubecred.Credential.Verify], and names the untried servers if it gets no result.
func verifyCredential(
	ctx context.Context, c *kubecred.Credential, server *api.Cluster, further []string, cfg *config.Configuration,
) (admin bool, err error) {
	if admin, err = c.Verify(ctx, server, further); errors.Is(err, kubecred.ErrUnverified) {
		err = withUntried(err, server, cfg, further...)
	}
	return admin, err
}

// configuredServers returns the named and cached servers of the cluster that has a server at address.
func configuredServers(cfg *config.Configuration, address string) []string {
	if cfg == nil {
		return nil
	}
	for i := range cfg.Clusters {
		e := endpointOf(cfg.Clusters[i].Connection.Load)
		if e == nil {
			continue
		}
		all := append(hostPorts(cfg.Clusters[i].Servers), upstream.HostPort(e.URL))
		if cfg.StateFile != "" {
			all = append(all, cachedServers(filepath.Dir(cfg.StateFile), e)...)
		}
		if slices.Contains(all, address) {
			return all
		}
	}
	return nil
}

func cachedServers(directory string, e *auth.Endpoint) []string {
	cached := discovery.ReadCache(directory, e)
	return slices.Concat(cached.Listed, cached.Unlisted)
}

// endpointOf returns nil for a kubeconfig that cannot be used. It runs no plugin.
func endpointOf(load func() (*rest.Config, error)) *auth.Endpoint {
	if load == nil {
		return nil
	}
	k, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: load})
	if err != nil {
		return nil
	}
	defer k.Close()
	return k.Endpoint()
}

func hostPorts(urls []string) (addresses []string) {
	for _, text := range urls {
		if u, err := config.ParseServer(text); err == nil {
			addresses = append(addresses, upstream.HostPort(u))
		}
	}
	return addresses
}
