package auth

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"strings"

	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// errProxyURL replaces clientcmd's error, which quotes the URL and with it the password.
var errProxyURL = errors.New("the cluster's proxy-url is not valid: want an http, https or socks5 URL")

// Load reads the file again and returns client-go's configuration for the context. It uses only the
// file, and never the environment, the pod's service account or a default server. An error names
// the file and what is missing, and quotes nothing from the file but names.
func (c *KubeconfigRef) Load() (*rest.Config, error) {
	k, err := c.open()
	if err != nil {
		return nil, err
	}
	config, err := k.restConfig()
	if err != nil {
		return nil, err
	}
	if config.Host == "" {
		return nil, fmt.Errorf("%s: the cluster has no server", k)
	}
	return config, nil
}

// userConfig is like Load, but loads only the user. A placeholder replaces the context's cluster,
// unless the user's plugin needs the cluster's information.
func (c *KubeconfigRef) userConfig() (*rest.Config, error) {
	k, err := c.open()
	if err != nil {
		return nil, err
	}
	user := k.file.AuthInfos[k.context.AuthInfo]
	if user == nil {
		return nil, fmt.Errorf("%s: the context has no user", k)
	}
	if user.Exec == nil || !user.Exec.ProvideClusterInfo {
		k.context.Cluster = "elsewhere"
		k.file.Clusters[k.context.Cluster] = &clientcmdapi.Cluster{Server: source.PlaceholderServer}
	}
	return k.restConfig()
}

// kubeconfigContext is a context of a kubeconfig that was read.
type kubeconfigContext struct {
	path, name string
	rules      kubeconfigfile.Rules
	file       *clientcmdapi.Config
	context    *clientcmdapi.Context
}

func (k *kubeconfigContext) String() string {
	return fmt.Sprintf("kubeconfig %s, context %q", k.path, k.name)
}

// Read returns the whole file, with the context to use as its CurrentContext. It does not check that the context
// exists, or who may read the file.
func (c *KubeconfigRef) Read() (*clientcmdapi.Config, error) {
	if c.Context == "" {
		return c.Kept.Read(c.Path)
	}
	k, err := keptcontext.Load(c.Path)
	if err != nil {
		return nil, err
	}
	k.CurrentContext = c.Context
	return k, nil
}

// open reads the file and finds the context. It fails if the context names a user that does not
// exist, because client-go would then send anonymous requests.
func (c *KubeconfigRef) open() (*kubeconfigContext, error) {
	if err := refusePipes(c.Path); err != nil {
		return nil, err
	}
	if err := c.readable(); err != nil {
		return nil, err
	}
	if err := fileperm.Secret(c.Path); err != nil {
		return nil, err
	}
	k := &kubeconfigContext{path: c.Path, rules: kubeconfigfile.RulesForFile(c.Path)}
	var err error
	k.file, err = c.Read()
	if err != nil {
		return nil, err
	}
	k.name = k.file.CurrentContext
	if k.name == "" {
		return nil, fmt.Errorf("kubeconfig %s has no current-context: specify the context to use", c.Path)
	}
	if k.context = k.file.Contexts[k.name]; k.context == nil {
		return nil, fmt.Errorf("kubeconfig %s has no context %q", c.Path, k.name)
	}
	if user := k.context.AuthInfo; user != "" && k.file.AuthInfos[user] == nil {
		return nil, fmt.Errorf("%s: the user %q does not exist", k, user)
	}
	return k, nil
}

// readable returns an [*fs.PathError] if the file cannot be read. client-go's error for that case does not
// wrap the reason, and looks as if the content were wrong.
func (c *KubeconfigRef) readable() error {
	_, err := bounded.ReadFile(c.Path)
	file, ok := errors.AsType[*fs.PathError](err)
	if !ok {
		return err
	}
	reason := file.Err
	if errors.Is(reason, fs.ErrPermission) {
		reason = fmt.Errorf("%w: user ID %d must be able to read it", reason, os.Geteuid())
	}
	return &fs.PathError{Op: "kubeconfig", Path: c.Path, Err: reason}
}

// restConfig returns client-go's configuration for the context.
func (k *kubeconfigContext) restConfig() (*rest.Config, error) {
	if err := refusePipes(k.namedFiles()...); err != nil {
		return nil, fmt.Errorf("%s: %w", k, err)
	}
	if err := k.checkSizes(); err != nil {
		return nil, fmt.Errorf("%s: %w", k, err)
	}
	config, err := clientcmd.NewNonInteractiveClientConfig(*k.file, k.name, &clientcmd.ConfigOverrides{}, k.rules).ClientConfig()
	if err == nil {
		err = checkFilePermissions(config)
	}
	if err == nil {
		return config, nil
	}
	if clientcmd.IsEmptyConfig(err) { // that error recommends an environment variable that has no effect here
		err = fmt.Errorf("the cluster %q does not exist, or has no server: correct the context", k.context.Cluster)
	}
	if strings.Contains(err.Error(), "proxy-url") {
		err = errProxyURL
	}
	if file := pathError(err); file != nil {
		err = fileperm.Denied(file.Path, file)
	}
	return nil, fmt.Errorf("%s: %w", k, err)
}

// checkSizes refuses a file of the context that is too large, before client-go reads it.
func (k *kubeconfigContext) checkSizes() error {
	if err := kubeconfigfile.LimitUserToken(k.file.AuthInfos[k.context.AuthInfo]); err != nil {
		return err
	}
	for _, path := range k.namedFiles() {
		if err := bounded.File.Check(path); err != nil {
			return err
		}
	}
	return nil
}

// namedFiles returns the paths that client-go opens for the context. Some may be empty.
func (k *kubeconfigContext) namedFiles() (paths []string) {
	if user := k.file.AuthInfos[k.context.AuthInfo]; user != nil {
		paths = append(paths, user.TokenFile, user.ClientCertificate, user.ClientKey)
	}
	if cluster := k.file.Clusters[k.context.Cluster]; cluster != nil {
		paths = append(paths, cluster.CertificateAuthority)
	}
	return paths
}

// pathError returns the error about a file in err, nil if there is none. client-go's aggregates do
// not unwrap.
func pathError(err error) *fs.PathError {
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return file
	}
	if several, ok := errors.AsType[utilerrors.Aggregate](err); ok {
		for _, one := range several.Errors() {
			if file, ok := errors.AsType[*fs.PathError](one); ok {
				return file
			}
		}
	}
	return nil
}

// User reads the context's user. The context's cluster matters only to a plugin with provideClusterInfo.
func (c *KubeconfigRef) User() (*source.User, error) {
	config, err := c.userConfig()
	if err != nil {
		return nil, err
	}
	if config.AuthProvider != nil {
		return nil, fmt.Errorf("kubeconfig %s: auth-provider %q is not supported in a daemon: client-go shares its tokens between users (kubernetes/kubernetes#78509); use exec instead",
			c.Path, config.AuthProvider.Name)
	}
	u := &source.User{Files: source.Files(config)}
	if u.Certificate, err = source.ReadCertificate(config); err != nil {
		return nil, err
	}
	server, err := url.Parse(source.PlaceholderServer)
	if err != nil {
		return nil, err
	}
	if u.Source, err = source.Confined(config, server, u.Certificate); err != nil {
		return nil, err
	}
	if u.Kind == source.Anonymous {
		return nil, fmt.Errorf("kubeconfig %s: the context's user has no credential, and anonymous access is refused", c.Path)
	}
	u.Identity = source.Identify(string(u.Identity[:]), source.CertificateDER(u.Certificate))
	u.As, err = source.Impersonated(config)
	return u, err
}

// secretFiles returns the kubeconfig and, as far as it can be read, the secret files that
// the context's user names.
func (c *KubeconfigRef) secretFiles() []string {
	files := []string{c.Path}
	if config, err := c.userConfig(); err == nil {
		for _, path := range []string{config.BearerTokenFile, config.KeyFile} {
			if path != "" {
				files = append(files, path)
			}
		}
	}
	return files
}
