package config

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
	"github.com/kuberelay/kuberelay/internal/os/userdir"
)

// KubeconfigConnection returns the connection of a context of one kubeconfig
// file; no other files are merged: see [auth.KubeconfigRef.Load].
func KubeconfigConnection(ref auth.KubeconfigRef) Connection {
	return Connection{
		Load:  ref.Load,
		Files: func() []string { return []string{ref.Path} },
	}
}

// keepContexts makes each reader of a kubeconfig without a context use the one that the daemon has kept. file is the
// path of the configuration.
func (c *Configuration) keepContexts(file string) {
	// A command does not know systemd's directory, but it knows the socket.
	withoutStateFile := []string{decision.SystemdStateFile(), c.Admin.ControlSocket}
	cached := placeInCache(file)
	switch {
	case c.StateFile != "":
		c.KeptContexts = keptcontext.NewSet(c.StateFile)
		c.KeptContexts.MovedFrom(append(withoutStateFile, cached)...)
	case slices.ContainsFunc(withoutStateFile, filepath.IsAbs):
		c.KeptContexts = keptcontext.NewSet(withoutStateFile...)
		c.KeptContexts.MovedFrom(cached)
	default:
		c.KeptContexts = keptcontext.NewCachedSet(cached)
	}
	keep := func(entry string, ref *auth.KubeconfigRef) {
		if ref != nil && ref.Path != "" && ref.Context == "" {
			ref.Kept = c.KeptContexts.Add(entry, ref.Path)
		}
	}
	for i := range c.Clusters {
		keep("cluster "+c.Clusters[i].Name, &c.Clusters[i].Kubeconfig)
	}
	for i := range c.Credentials {
		keep("credential "+c.Credentials[i].Name, c.Credentials[i].Kubeconfig)
	}
}

// placeInCache returns a path in the user's cache directory that belongs to one configuration file; "" if there is none.
func placeInCache(file string) string {
	dir := userdir.ServiceCache()
	path, err := filepath.Abs(file)
	if dir == "" || file == "" || err != nil {
		return ""
	}
	sum := sha256.Sum256([]byte(path))
	return filepath.Join(dir, fmt.Sprintf("serve-%x", sum[:8]))
}

// Equal reports whether both clusters are configured the same. Connections are
// not compared: they follow from the kubeconfigs.
func (c Cluster) Equal(other Cluster) bool {
	c.Kubeconfig.Kept = nil
	other.Kubeconfig.Kept = nil
	c.Connection = Connection{}
	other.Connection = Connection{}
	return reflect.DeepEqual(c, other)
}

// checkConnection loads the connection and everything that it names.
func (c *Cluster) checkConnection(field string, p *problems) {
	if c.Connection.Load == nil {
		return // reported by validate
	}
	k, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: c.Connection.Load, Files: c.Connection.Files, Name: c.Name})
	if err != nil {
		p.add(field+".kubeconfig", c.withFileNames(err))
		return
	}
	defer k.Close()
	for i, value := range c.Servers {
		server, err := ParseServer(value)
		if err == nil && k.Endpoint().URL.Scheme == "https" && server.Scheme == "http" {
			p.add(fmt.Sprintf("%s.servers[%d]", field, i), errors.New(
				"uses http, but the kubeconfig's server uses https: its credential is never sent over http"))
		}
	}
}

// withFileNames adds the kubeconfig and the files that it names to an error about their content, unless the error
// names one already. client-go's errors do not.
func (c *Cluster) withFileNames(cause error) error {
	loaded, err := c.Connection.Load()
	if err != nil {
		return cause // Load's errors name the file
	}
	paths := append([]string{c.Kubeconfig.Path}, source.Files(loaded)...)
	if slices.ContainsFunc(paths, func(path string) bool { return strings.Contains(cause.Error(), path) }) {
		return cause
	}
	return fmt.Errorf("%w: check %s", cause, strings.Join(paths, ", "))
}
