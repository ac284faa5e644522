package config

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/source"
)

// KubeconfigConnection returns the connection of a context of one kubeconfig
// file; no other files are merged: see [auth.KubeconfigRef.Load].
func KubeconfigConnection(ref auth.KubeconfigRef) Connection {
	return Connection{
		Load:  ref.Load,
		Files: func() []string { return []string{ref.Path} },
	}
}

// Equal reports whether both clusters are configured the same. Connections are
// not compared: they follow from the kubeconfigs.
func (c Cluster) Equal(other Cluster) bool {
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
