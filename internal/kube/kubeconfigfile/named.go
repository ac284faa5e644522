package kubeconfigfile

import (
	"cmp"
	"net/http"
	"os"
	"strings"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// LimitToken returns a loader that applies [LimitUserToken] to the user that the kubeconfig and the overrides select.
func LimitToken(from clientcmd.ClientConfigLoader, overrides *clientcmd.ConfigOverrides) clientcmd.ClientConfigLoader {
	return tokenLoader{from, overrides}
}

type tokenLoader struct {
	clientcmd.ClientConfigLoader
	overrides *clientcmd.ConfigOverrides
}

// Load implements [clientcmd.ClientConfigLoader].
func (l tokenLoader) Load() (*api.Config, error) {
	k, err := l.ClientConfigLoader.Load()
	if err != nil || l.overrides.AuthInfo.Token != "" {
		return k, err
	}
	name := l.overrides.Context.AuthInfo
	if context := k.Contexts[cmp.Or(l.overrides.CurrentContext, k.CurrentContext)]; context != nil {
		name = cmp.Or(name, context.AuthInfo)
	}
	return k, LimitUserToken(k.AuthInfos[name])
}

// LimitUserToken refuses a user's tokenFile if it is too large. Call it before ClientConfig of package clientcmd, which
// reads that file unless the user has a token. It sets the token from a pipe or a device. user may be nil.
func LimitUserToken(user *api.AuthInfo) error {
	if user == nil || user.Token != "" {
		return nil
	}
	path := user.TokenFile
	token, err := limit(&path, bounded.Token)
	user.Token = string(token)
	return err
}

// HTTPClient is [rest.HTTPClientFor] with size limits. Its error says if a key or certificate was pasted with other
// white space.
func HTTPClient(c *rest.Config) (*http.Client, error) {
	c, err := limitFiles(c)
	if err != nil {
		return nil, err
	}
	if err := checkWhiteSpace(c); err != nil {
		return nil, err
	}
	return rest.HTTPClientFor(c)
}

// Transport is [rest.TransportFor] with size limits.
func Transport(c *rest.Config) (http.RoundTripper, error) {
	c, err := limitFiles(c)
	if err != nil {
		return nil, err
	}
	return rest.TransportFor(c)
}

// limitFiles returns a copy of c that names no file which is too large, or which has no size.
func limitFiles(c *rest.Config) (*rest.Config, error) {
	c = rest.CopyConfig(c)
	for path, data := range map[*string]*[]byte{&c.CAFile: &c.CAData, &c.CertFile: &c.CertData, &c.KeyFile: &c.KeyData} {
		if len(*data) > 0 {
			continue // client-go does not read the file then
		}
		var err error
		if *data, err = limit(path, bounded.File); err != nil {
			return nil, err
		}
	}
	token, err := limit(&c.BearerTokenFile, bounded.Token)
	c.BearerToken = cmp.Or(strings.TrimSpace(string(token)), c.BearerToken)
	return c, err
}

// limit refuses a file that is too large. It leaves a regular file to client-go, which follows its changes. A pipe or
// a device shows its size only when it is read, so limit returns its content, and clears the path.
func limit(path *string, to bounded.Limit) ([]byte, error) {
	info, err := os.Stat(*path)
	if err != nil || info.Mode()&(os.ModeNamedPipe|os.ModeDevice) == 0 {
		return nil, to.Check(*path)
	}
	content, err := to.ReadFile(*path)
	if len(content) > 0 {
		*path = ""
	}
	return content, err
}
