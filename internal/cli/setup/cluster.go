package setup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/cli/rbac"
)

// cluster calls a cluster as its administrator.
type cluster struct {
	*Options
	client  *http.Client
	server  *api.Cluster
	created bool   // the service account
	secret  string // the name of the Secret that was created for its token
}

// requestTime includes a login plugin's.
const requestTime = 2 * time.Minute

func connect(o *Options) (*cluster, error) {
	raw, err := o.Admin.RawConfig()
	if err != nil {
		return nil, fmt.Errorf("cannot read the kubeconfig: %w", err)
	}
	name := cmp.Or(o.Context, raw.CurrentContext)
	chosen := raw.Contexts[name]
	if chosen == nil || raw.Clusters[chosen.Cluster] == nil {
		return nil, fmt.Errorf("the kubeconfig is missing, or has no context %q: name an administrator's with --kubeconfig and --context", name)
	}
	c := &cluster{Options: o, server: raw.Clusters[chosen.Cluster].DeepCopy()}
	if c.server.InsecureSkipTLSVerify || !strings.HasPrefix(c.server.Server, "https://") {
		return nil, fmt.Errorf("context %q does not verify its server, which would get the new token: give it an https:// server and a certificate-authority", name)
	}
	config, err := o.Admin.ClientConfig()
	if err == nil {
		if proxy := environmentProxy(c.server.Server); proxy != nil && c.server.ProxyURL == "" {
			c.server.ProxyURL, config.Proxy = proxy.String(), http.ProxyURL(proxy)
		}
		c.client, err = rest.HTTPClientFor(config)
	}
	if err != nil {
		return nil, fmt.Errorf("context %q: %w", name, err)
	}
	return c, nil
}

// kubeconfig returns one for the same server, with the token of a file.
func (c *cluster) kubeconfig(tokenFile string) ([]byte, error) {
	server := &api.Cluster{Server: c.server.Server, TLSServerName: c.server.TLSServerName, ProxyURL: c.server.ProxyURL, CertificateAuthorityData: c.server.CertificateAuthorityData}
	if file := c.server.CertificateAuthority; file != "" {
		var err error
		if server.CertificateAuthorityData, err = os.ReadFile(file); err != nil {
			return nil, err
		}
	}
	return clientcmd.Write(api.Config{
		Clusters:       map[string]*api.Cluster{c.Name: server},
		AuthInfos:      map[string]*api.AuthInfo{c.Name: {TokenFile: tokenFile}},
		Contexts:       map[string]*api.Context{c.Name: {Cluster: c.Name, AuthInfo: c.Name}},
		CurrentContext: c.Name,
	})
}

// call sends a request, with a body unless that is nil. A refused credential is an error.
func (c *cluster) call(ctx context.Context, method, path string, body any) (code int, answer []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	var payload []byte
	if body != nil {
		if payload, err = json.Marshal(body); err != nil {
			return 0, nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(c.server.Server, "/")+path, bytes.NewReader(payload))
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := c.client.Do(request)
	if err != nil {
		return 0, nil, fmt.Errorf("cannot reach the cluster: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusUnauthorized {
		return 0, nil, errors.New("the cluster refuses the kubeconfig's credential (401): log in again, or choose another with --kubeconfig and --context")
	}
	answer, err = io.ReadAll(io.LimitReader(response.Body, 1<<20))
	return response.StatusCode, answer, err
}

func (c *cluster) constrained(ctx context.Context) (bool, error) {
	code, answer, err := c.call(ctx, http.MethodGet, "/version", nil)
	if err != nil {
		return false, err
	}
	return rbac.Constrained(code, answer)
}

// hasRole returns an error if the cluster says that it lacks the users' role.
func (c *cluster) hasRole(ctx context.Context) error {
	code, _, err := c.call(ctx, http.MethodGet, "/apis/rbac.authorization.k8s.io/v1/clusterroles/"+url.PathEscape(c.ClusterRole), nil)
	if code == http.StatusNotFound {
		return fmt.Errorf("--cluster-role: the cluster has no ClusterRole %q: kubectl get clusterroles lists them", c.ClusterRole)
	}
	return err
}
