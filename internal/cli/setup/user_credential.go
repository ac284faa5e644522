package setup

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/kubecred"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
)

// store verifies the user's own credential, and writes its file.
func (a *addition) store(ctx context.Context) error {
	if !a.options.Replace && fileExists(a.File) {
		return fmt.Errorf("%s exists, and no file is replaced: delete it, unless another configuration uses it", a.File)
	}
	server, err := a.verify(ctx)
	if err != nil {
		return fmt.Errorf("--credential-from=%s: %w", a.options.CredentialFrom, err)
	}
	for _, other := range Users(a.old) {
		if other.Cluster != a.Cluster || other.Stored == nil {
			continue
		}
		switch {
		case other.File != a.File && other.Stored.SameUser(a.Stored):
			a.warn("the credential of %s is of the same user, so the cluster cannot tell the two apart", other.Name)
		case other.File == a.File && other.Stored.User != a.Stored.User:
			a.warn("the previous credential was of another user, %q", other.Stored.User)
		}
	}
	previous := kubecred.Load(a.File)
	health := healthCredential(a.cluster)
	if previous != nil && health != nil && health.Equal(previous) && !health.Equal(a.Stored) {
		text, err := a.Stored.EncodeForHealthChecks(a.Cluster, server)
		if err != nil {
			return err
		}
		a.files = append(a.files, replacement{a.cluster.Kubeconfig.Path, text})
		a.warn("health checks and discovery also used the previous credential, and now use the new one")
		a.Warnings = append(a.Warnings, discoveryWarnings(ctx, a.cluster, server, a.Stored)...)
	}
	text, err := a.Stored.Encode()
	if err != nil {
		return err
	}
	file := bundleFile{Name: filepath.Base(a.File), Secret: true, Content: text}
	a.files = append(a.files, a.disk.put(filepath.Dir(a.File), file)...)
	return a.disk.failure()
}

// verify reads the user's credential, and tries it at the cluster's server, which it returns. Nothing is
// sent to the server or the proxy that the user's kubeconfig names.
func (a *addition) verify(ctx context.Context) (*api.Cluster, error) {
	source, err := kubecred.FromUser(ctx, a.Name, a.options.CredentialFrom, a.options.Context)
	if err != nil {
		return nil, err
	}
	if a.Stored, err = source.Credential(); err != nil {
		return nil, err
	}
	server, err := matchServer(a.old, a.cluster, source.Server)
	if err != nil {
		return nil, err
	}
	admin, err := verifyCredential(ctx, a.Stored, server, a.cluster.Servers, a.old)
	if admin {
		a.warn("the credential is an administrator's, so whoever steals it from this host controls the cluster")
	}
	return server, err
}

// deleteUserCredentials deletes the stored user credentials in the configuration file's directory, except
// those in needed. It also deletes leftovers of users who were removed earlier, unless another
// configuration in the directory refers to them.
func deleteUserCredentials(file string, old *config.Configuration, needed []string) (deleted, warnings []string) {
	dir := filepath.Dir(file)
	named := sharedFiles(old)
	stored, _ := fs.Glob(os.DirFS(dir), filepath.ToSlash(usercred.File("*", "*"))) // the patterns are valid
	siblings, _ := fs.Glob(os.DirFS(dir), "*.y*ml")
	for _, name := range stored {
		path := filepath.Join(dir, name)
		same := func(other string) bool { return sameFile(path, other) }
		mentions := func(sibling string) bool {
			text, _ := os.ReadFile(filepath.Join(dir, sibling)) // an unreadable file refers to nothing
			return sibling != filepath.Base(file) && bytes.Contains(text, []byte(name))
		}
		if slices.ContainsFunc(needed, same) {
			continue
		}
		if !slices.ContainsFunc(named, same) && slices.ContainsFunc(siblings, mentions) {
			continue
		}
		_ = os.Remove(path + stagedSuffix) // only a killed command leaves this copy
		if err := os.Remove(path); err != nil {
			warnings = append(warnings, fmt.Sprintf("%v: delete the file yourself", err))
		} else {
			deleted = append(deleted, path)
		}
	}
	return deleted, warnings
}
