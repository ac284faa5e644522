package setup

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
)

// cluster is an API client that uses the administrator's kubeconfig.
type cluster struct {
	*Options
	client  *http.Client
	server  *api.Cluster
	source  string                // names the kubeconfig in errors
	cfg     *config.Configuration // names the other API servers in errors; may be nil
	created bool                  // this command has created the service account
	secret  string                // the name of the Secret that was created for its token

	renewing   bool   // the command is renew, which cannot choose another service account
	foreign    bool   // the service account exists, and is not kuberelay's
	signingKey string // the ID of the key with which the API server has signed a requested token
	replaces   string // the UID of the deleted service account that is created again
}

// requestTimeout bounds a request, including an interactive login in an exec plugin.
const requestTimeout = 2 * time.Minute

func connect(o *Options) (*cluster, error) {
	raw, name, err := kubecred.ReadContext(o.Admin, o.Context)
	if err != nil {
		return nil, err
	}
	if err := kubecred.CheckNotAutostart(raw, name); err != nil {
		return nil, err
	}
	chosen := raw.Contexts[name]
	source := kubecred.Describe(o.Admin)
	if raw.Clusters[chosen.Cluster] == nil {
		return nil, fmt.Errorf("%s lacks the cluster %q of its context %q: add it, or choose another context with --context",
			source, chosen.Cluster, name)
	}
	c := &cluster{Options: o, source: source, server: raw.Clusters[chosen.Cluster].DeepCopy()}
	if err := prepareServer(c.server); err != nil {
		return nil, fmt.Errorf("context %q %w", name, err)
	}
	settings, err := o.Admin.ClientConfig()
	if err == nil {
		if proxy := environmentProxy(c.server.Server); proxy != nil && settings.Proxy == nil {
			settings.Proxy = http.ProxyURL(proxy)
		}
		c.client, err = kubeconfigfile.HTTPClient(settings)
	}
	if err != nil {
		return nil, fmt.Errorf("context %q: %w", name, err)
	}
	return c, nil
}

// forOtherAccount returns a client that shares c's connection, and has no service account yet.
func (c *cluster) forOtherAccount() *cluster {
	return &cluster{Options: new(Options), client: c.client, server: c.server, source: c.source}
}

// prepareServer normalizes a kubeconfig's server URL, and requires verified TLS. It also records the
// egress proxy from the environment, which the daemon does not inherit.
func prepareServer(server *api.Cluster) error {
	if server.Server = kubecred.BaseURL(server.Server).String(); server.Server == "" || server.InsecureSkipTLSVerify {
		return errors.New("does not verify its server, which would get kuberelay's credential: " +
			"give it an https:// server and a certificate-authority")
	}
	if proxy := environmentProxy(server.Server); proxy != nil && server.ProxyURL == "" {
		server.ProxyURL = proxy.String()
	}
	return nil
}

// kubeconfig returns a kubeconfig for the same server that authenticates with tokenFile. entry names its entries.
func (c *cluster) kubeconfig(entry, tokenFile string) ([]byte, error) {
	server := &api.Cluster{
		Server: c.server.Server, TLSServerName: c.server.TLSServerName, ProxyURL: c.server.ProxyURL,
		CertificateAuthorityData: pemcert.Extract(c.server.CertificateAuthorityData),
	}
	if file := c.server.CertificateAuthority; file != "" {
		var err error
		if server.CertificateAuthorityData, err = pemcert.ExtractFile(file); err != nil {
			return nil, err
		}
	}
	return clientcmd.Write(api.Config{
		Clusters:       map[string]*api.Cluster{entry: server},
		AuthInfos:      map[string]*api.AuthInfo{entry: {TokenFile: tokenFile}},
		Contexts:       map[string]*api.Context{entry: {Cluster: entry, AuthInfo: entry}},
		CurrentContext: entry,
	})
}

const rotationAdvice = "During a rotation of the cluster's CA, the kubeconfig needs both the old and the new CA"

// call sends a request, with a body unless that is nil. A refused credential is an error.
func (c *cluster) call(ctx context.Context, method, path string, body any) (code int, responseBody []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var payload []byte
	if body != nil {
		if payload, err = json.Marshal(body); err != nil {
			return 0, nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, c.server.Server+path, bytes.NewReader(payload))
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := c.client.Do(request)
	if unknownCA, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return 0, nil, fmt.Errorf("%s does not trust the API server %s: %w. "+
			"Put the cluster's CA into its certificate-authority-data, or choose another context with --context. %s",
			c.source, c.server.Server, withUntried(unknownCA, c.server, c.cfg), rotationAdvice)
	}
	if err != nil {
		return 0, nil, fmt.Errorf("cannot reach the cluster: %w", withUntried(err, c.server, c.cfg))
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusUnauthorized {
		return 0, nil, errors.New("the cluster refuses the kubeconfig's credential (401): log in again, or choose another with --kubeconfig and --context")
	}
	responseBody, err = io.ReadAll(io.LimitReader(response.Body, 1<<20))
	return response.StatusCode, responseBody, err
}

func (c *cluster) constrained(ctx context.Context) (bool, error) {
	code, responseBody, err := c.call(ctx, http.MethodGet, "/version", nil)
	if err != nil {
		return false, err
	}
	return rbac.Constrained(code, responseBody)
}

// checkRoleExists returns an error if the cluster reports that c.ClusterRole does not exist.
func (c *cluster) checkRoleExists(ctx context.Context) error {
	code, _, err := c.call(ctx, http.MethodGet,
		"/apis/rbac.authorization.k8s.io/v1/clusterroles/"+url.PathEscape(c.ClusterRole), nil)
	if code == http.StatusNotFound {
		return fmt.Errorf("--cluster-role: the cluster has no ClusterRole %q: kubectl get clusterroles lists them",
			c.ClusterRole)
	}
	return err
}
