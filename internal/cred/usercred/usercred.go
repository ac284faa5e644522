// Package usercred names the credentials that "kuberelay users add" stores. The configuration has no
// field that marks them, so these names are a stored format: every later release must recognize them.
package usercred

import (
	"path/filepath"
	"strings"
)

const (
	directory = "user-credentials"
	suffix    = ".kubeconfig"
)

// Name returns the name that a client's credential for a cluster has in the configuration.
func Name(cluster, client string) string { return "user." + cluster + "." + client }

// File returns the credential's path, relative to the configuration's directory.
func File(cluster, client string) string { return filepath.Join(directory, cluster, client+suffix) }

// Parse returns the cluster and the client of a path that ends in a [File].
func Parse(path string) (cluster, client string, ok bool) {
	dir := filepath.Dir(path)
	client, ok = strings.CutSuffix(filepath.Base(path), suffix)
	return filepath.Base(dir), client, ok && filepath.Base(filepath.Dir(dir)) == directory
}

// IsFile reports whether a path ends in a [File].
func IsFile(path string) bool {
	_, _, ok := Parse(path)
	return ok
}

// RenewCommand returns the command with which an operator replaces the credential. Valid names need
// no quotes in a shell.
func RenewCommand(cluster, client string) string {
	return "kuberelay users add " + client + " --cluster=" + cluster + " --replace --credential-from=KUBECONFIG"
}
