package setup

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// store verifies the user's own credential, and writes its file.
func (a *addition) store(ctx context.Context) error {
	if !a.options.Replace && filestate.Exists(a.File) {
		return fmt.Errorf("%s exists, and no file is replaced: delete it, unless another configuration uses it", a.File)
	}
	server, err := a.verify(ctx)
	if err != nil {
		return fmt.Errorf("--credential-from=%s: %w", a.options.CredentialFrom, err)
	}
	previous := kubecred.Load(a.File)
	if err := a.checkSameUser(previous); err != nil {
		return err
	}
	for _, other := range Users(a.Old) {
		if other.Cluster != a.Cluster || other.Stored == nil {
			continue
		}
		if other.File != a.File && other.Stored.SameUser(a.Stored) {
			a.warn("the credential of %s is of the same user, so the cluster cannot tell the two apart", other.Name)
		}
	}
	health := configdir.HealthCredential(a.cluster)
	if previous != nil && health != nil && health.Equal(previous) && !health.Equal(a.Stored) {
		text, err := a.Stored.EncodeForHealthChecks(a.Cluster, server)
		if err != nil {
			return err
		}
		a.files = append(a.files, filechange.Replacement{Path: a.cluster.Kubeconfig.Path, Content: updatedKubeconfig(a.cluster.Kubeconfig.Path, text)})
		a.warn("health checks and discovery also used the previous credential, and now use the new one")
		a.Warnings = append(a.Warnings, discoveryWarnings(ctx, a.cluster, server, a.Stored)...)
	}
	text, err := a.Stored.Encode()
	if err != nil {
		return err
	}
	file := hostbundle.File{Name: filepath.Base(a.File), Secret: true, Content: updatedKubeconfig(a.File, text)}
	a.files = append(a.files, putFile(a.Change, filepath.Dir(a.File), file)...)
	return a.Change.Failure()
}

// checkSameUser refuses a renewal after which the cluster would take the user for somebody else. previous is nil if
// no credential is stored.
func (a *addition) checkSameUser(previous *kubecred.Credential) error {
	switch {
	case previous == nil, previous.User == a.Stored.User, previous.Equal(a.Stored):
		return nil
	case !previous.HasUser(), !a.Stored.HasUser():
		a.warn("cannot tell whether the previous credential was of the same user, because the cluster has named only one of the two")
		return nil
	case a.options.SamePerson:
		a.warn("the previous credential was of another user, %q", previous.User)
		return nil
	}
	return fmt.Errorf("--credential-from=%s has a credential of the user %q, but the cluster knows %s as %q, so nothing was changed: "+
		"pass the kubeconfig of %[3]s, or add --same-person if %[3]s is to be %[2]q from now on",
		a.options.CredentialFrom, a.Stored.User, a.Name, previous.User)
}

// verify reads the user's credential, and tries it at the cluster's server, which it returns. Nothing is
// sent to the server or the proxy that the user's kubeconfig names.
func (a *addition) verify(ctx context.Context) (*api.Cluster, error) {
	source, err := a.readKubeconfig(ctx)
	if err != nil {
		return nil, err
	}
	if a.Stored, err = source.Credential(); err != nil {
		return nil, err
	}
	if len(content.IsDNS1123Label(source.Namespace)) == 0 { // it is shown in a command
		a.Namespace = source.Namespace
	}
	server, err := matchServer(a.Old, a.cluster, source.Server)
	if err != nil {
		return nil, err
	}
	admin, err := verifyCredential(ctx, a.Stored, server, a.cluster.Servers, a.Old)
	if admin {
		a.warn("the credential is an administrator's, so whoever steals it from this host controls the cluster")
	}
	return server, err
}

func (a *addition) readKubeconfig(ctx context.Context) (*kubecred.Source, error) {
	if !a.Unix { // an account of that name would be somebody else's
		return kubecred.FromFlattened(a.options.CredentialFrom, a.options.Context)
	}
	return kubecred.FromUser(ctx, a.Name, a.options.CredentialFrom, a.options.Context)
}

// unusedUserCredentials returns the stored user credentials in a directory, except those in needed. They
// include leftovers of users who were removed earlier.
func unusedUserCredentials(dir string, needed []string) (paths []string) {
	stored, _ := fs.Glob(os.DirFS(dir), filepath.ToSlash(usercred.File("*", "*"))) // the pattern is valid
	named := make(map[string]bool, len(needed))                                    // a needed link may lead to no file now
	for _, path := range needed {
		named[path] = true
	}
	neededFiles := filestate.NewSet(needed)
	for _, name := range stored {
		if path := filepath.Join(dir, name); !named[path] && !neededFiles.Contains(path) {
			paths = append(paths, path)
		}
	}
	return paths
}
