package setup

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

const (
	// tryTime bounds the request with which a token is tried.
	tryTime = 5 * time.Second
	// spreadTime is how long a new token may take to become known to all API servers.
	spreadTime = 500 * time.Millisecond
)

// tryToken sends a request with a token that is about to be written. A 401 is an error that ends
// with the advice, and a cluster that does not answer is a warning.
func tryToken(ctx context.Context, server *api.Cluster, token, advice string) (warnings []string, err error) {
	code, err := statusWith(ctx, server, token)
	if code == http.StatusUnauthorized {
		time.Sleep(spreadTime)
		code, err = statusWith(ctx, server, token)
	}
	switch {
	case code == http.StatusUnauthorized:
		return nil, fmt.Errorf("%s refuses the new token (401): %s", server.Server, advice)
	case code == http.StatusTooManyRequests, code >= http.StatusInternalServerError:
		err = fmt.Errorf("HTTP %d", code)
	case err == nil:
		return nil, nil
	}
	return []string{fmt.Sprintf("cannot try the new token at %s: %v. Run kuberelay doctor when the cluster answers", server.Server, err)}, ctx.Err()
}

// statusWith returns the status of a request that has no credential but the token.
func statusWith(ctx context.Context, server *api.Cluster, token string) (code int, err error) {
	settings, err := clientcmd.NewDefaultClientConfig(api.Config{}, &clientcmd.ConfigOverrides{ClusterInfo: *server, AuthInfo: api.AuthInfo{Token: token}}).ClientConfig()
	if err != nil {
		return 0, err
	}
	transport, err := rest.TransportFor(settings)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, tryTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(server.Server, "/")+"/api", http.NoBody)
	if err != nil {
		return 0, err
	}
	request.Close = true
	response, err := transport.RoundTrip(request) // follows no redirect, which would get the token
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	return response.StatusCode, nil
}

// tryBundled tries those of a bundle's files that are the token file of a cluster's kubeconfig.
func tryBundled(ctx context.Context, cfg *config.Configuration, files []replacement) (warnings []string, err error) {
	bundled := func(path string) []byte {
		if i := slices.IndexFunc(files, func(f replacement) bool { return f.path == path }); i >= 0 {
			return files[i].content
		}
		return nil
	}
	for i := range cfg.Clusters {
		name, path := cfg.Clusters[i].Name, cfg.Clusters[i].Kubeconfig.Path
		text := bundled(path)
		if text == nil {
			text, _ = os.ReadFile(path) // kuberelay check reports a file that cannot be read
		}
		k, err := clientcmd.Load(text)
		if err != nil || k.Clusters[name] == nil || k.AuthInfos[name] == nil {
			continue // not written by kuberelay
		}
		if token := bundled(k.AuthInfos[name].TokenFile); token != nil {
			untried, err := tryToken(ctx, k.Clusters[name], textfile.Value(token), "run kuberelay renew --kubeconfig on the host that wrote the bundle, and write a new bundle there")
			if err != nil {
				return nil, err
			}
			warnings = append(warnings, untried...)
		}
	}
	return warnings, nil
}
