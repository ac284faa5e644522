package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

const (
	// tryTimeout bounds the request with which a token is tried.
	tryTimeout = 5 * time.Second
	// propagationDelay is how long a new token may take to become known to all API servers.
	propagationDelay = 500 * time.Millisecond
	// maxRefusalBytes is far more than an API server's 403 has.
	maxRefusalBytes = 1 << 16
)

// tryToken sends a request with a token that is about to be written. A 401 is an error that ends with the advice.
// A gateway's 403 is only a warning, because it may apply to one path. So is a cluster that does not respond.
func tryToken(
	ctx context.Context, server *api.Cluster, cfg *config.Configuration, token, advice string,
) (warnings []string, err error) {
	err = checkToken(ctx, server, token)
	switch {
	case errors.Is(err, errTokenRefused):
		return nil, fmt.Errorf("%s refuses the new token (401): %s", server.Server, advice)
	case errors.Is(err, errGatewayRefusal):
		return []string{gatewayWarning(server)}, nil
	case err == nil:
		return nil, nil
	}
	err = withUntried(err, server, cfg)
	return []string{fmt.Sprintf("cannot try the new token at %s: %v. Run kuberelay doctor when the cluster responds",
		server.Server, err)}, ctx.Err()
}

var (
	errTokenRefused   = errors.New("the token is refused (401)")
	errGatewayRefusal = errors.New("a gateway refuses the token (403)")
)

func gatewayWarning(server *api.Cluster) string {
	return fmt.Sprintf("a gateway at %s refuses the new token (403), so users' requests will probably fail: check with kuberelay doctor. "+
		"If the gateway has its own login, as Rancher does, use a kubeconfig that names an API server", server.Server)
}

// checkToken returns an error unless a server accepts a token.
func checkToken(ctx context.Context, server *api.Cluster, token string) error {
	code, body, err := getWith(ctx, server, token)
	if code == http.StatusUnauthorized {
		time.Sleep(propagationDelay)
		code, body, err = getWith(ctx, server, token)
	}
	switch {
	case code == http.StatusUnauthorized:
		return errTokenRefused
	case whoami.IsGatewayRefusal(code, body):
		return errGatewayRefusal
	case code == http.StatusTooManyRequests, code >= http.StatusInternalServerError:
		return fmt.Errorf("HTTP %d", code)
	}
	return err
}

// refusalOf returns errTokenRefused or errGatewayRefusal if the token in a file's text is refused; otherwise nil.
func refusalOf(ctx context.Context, server *api.Cluster, text []byte) error {
	code, body, _ := getWith(ctx, server, textfile.Value(text)) // without a response, the token may be good
	if code == http.StatusUnauthorized {
		return errTokenRefused
	}
	if whoami.IsGatewayRefusal(code, body) {
		return errGatewayRefusal
	}
	return nil
}

// isRevoked reports whether the token in old is refused. A gateway's refusal counts only if next does not get
// it too, because the gateway may forbid that path for all tokens.
func isRevoked(ctx context.Context, server *api.Cluster, old, next []byte) bool {
	refusal := refusalOf(ctx, server, old)
	if errors.Is(refusal, errGatewayRefusal) {
		return refusalOf(ctx, server, next) == nil
	}
	return refusal != nil
}

// getWith sends GET /api with the token as its only credential. It returns the body only of a 403.
func getWith(ctx context.Context, server *api.Cluster, token string) (code int, body []byte, err error) {
	overrides := &clientcmd.ConfigOverrides{ClusterInfo: *server, AuthInfo: api.AuthInfo{Token: token}}
	settings, err := clientcmd.NewDefaultClientConfig(api.Config{}, overrides).ClientConfig()
	if err != nil {
		return 0, nil, err
	}
	if e := endpointOf(func() (*rest.Config, error) { return rest.AnonymousClientConfig(settings), nil }); e != nil {
		settings.Proxy = http.ProxyURL(nil) // client-go would verify an https proxy as if it were the server
		settings.Dial = httpclient.EgressDial(e.URL, e.Proxy, nil, e.TLS)
	}
	transport, err := kubeconfigfile.Transport(settings)
	if err != nil {
		return 0, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet,
		kubecred.BaseURL(server.Server).String()+"/api", http.NoBody)
	if err != nil {
		return 0, nil, err
	}
	request.Close = true
	response, err := transport.RoundTrip(request) // follows no redirect, which would get the token
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusForbidden {
		return response.StatusCode, nil, nil
	}
	if body, err = io.ReadAll(io.LimitReader(response.Body, maxRefusalBytes)); err != nil {
		return 0, nil, err
	}
	return response.StatusCode, body, nil
}

// tryBundled calls tryToken for each cluster whose token file is among files.
func tryBundled(ctx context.Context, cfg *config.Configuration, files []filechange.Replacement) (warnings []string, err error) {
	bundled := func(path string) []byte {
		if i := slices.IndexFunc(files, func(f filechange.Replacement) bool { return f.Path == path }); i >= 0 {
			return files[i].Content
		}
		return nil
	}
	for i := range cfg.Clusters {
		name := cfg.Clusters[i].Name
		path := cfg.Clusters[i].Kubeconfig.Path
		text := bundled(path)
		if text == nil {
			text, _ = bounded.ReadFile(path) // kuberelay check reports a file that cannot be read
		}
		k, err := clientcmd.Load(text)
		if err != nil || k.Clusters[name] == nil || k.AuthInfos[name] == nil {
			continue // not written by kuberelay
		}
		if token := bundled(k.AuthInfos[name].TokenFile); token != nil {
			untried, err := tryToken(ctx, k.Clusters[name], cfg, textfile.Value(token),
				"run kuberelay renew --kubeconfig on the host that wrote the bundle, and write a new bundle there")
			if err != nil {
				return nil, err
			}
			warnings = append(warnings, untried...)
		}
	}
	return warnings, nil
}
