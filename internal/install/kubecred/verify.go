package kubecred

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
)

// requestTimeout bounds each request with which a credential is verified.
const requestTimeout = 10 * time.Second

// BaseURL returns a kubeconfig's server in the form to which API paths can be appended: without a user,
// query, fragment or final slash. It returns an empty URL unless the server is an https URL.
func BaseURL(server string) *url.URL {
	u, err := url.Parse(server)
	if err != nil || u.Scheme != "https" {
		return new(url.URL)
	}
	return &url.URL{
		Scheme: u.Scheme, Host: u.Host, Path: strings.TrimRight(u.Path, "/"), RawPath: strings.TrimRight(u.RawPath, "/"),
	}
}

// ErrUnverified is wrapped by the error of [Credential.Verify] if no server has accepted or refused it.
var ErrUnverified = errors.New("cannot verify")

// Verify sets c.User to the user whom a cluster authenticates, and reports whether that user may do
// everything. It tries the cluster's server and then the URLs in further, until one accepts or refuses the
// credential.
func (c *Credential) Verify(ctx context.Context, cluster *api.Cluster, further []string) (admin bool, err error) {
	var failures []error
	for _, address := range append([]string{cluster.Server}, further...) {
		server := *cluster
		status := 0
		server.Server = BaseURL(address).String()
		post := whoami.Post(func(_ *header.As, path string, body []byte) (_ int, response []byte, err error) {
			status, response, err = c.send(ctx, server, http.MethodPost, path, body)
			return status, response, err
		})
		c.User, err = post.User(nil)
		switch {
		case errors.Is(err, whoami.ErrRefused), c.User == "system:anonymous":
			return false, fmt.Errorf("%s refuses the %s: get a new one, and try it with kubectl auth whoami",
				server.Server, c.Kind())
		case err == nil:
			admin, _ = mayDoEverything(post)
			return admin, nil
		case status == http.StatusForbidden:
			err = fmt.Errorf("%s forbids a SelfSubjectReview (403): use a kubeconfig with which kubectl auth whoami works",
				server.Server)
		case status == http.StatusNotFound: // there is no SelfSubjectReview
			if admin, reviewed := mayDoEverything(post); reviewed {
				c.User = unknownUser
				return admin, nil
			}
		}
		failures = append(failures, err)
	}
	return false, fmt.Errorf("%w the %s at the cluster: %w", ErrUnverified, c.Kind(), errors.Join(failures...))
}

func mayDoEverything(post whoami.Post) (allowed, reviewed bool) {
	const request = `{"apiVersion":"authorization.k8s.io/v1","kind":"SelfSubjectAccessReview",` +
		`"spec":{"resourceAttributes":{"verb":"*","group":"*","resource":"*"}}}`
	var review struct{ Status struct{ Allowed bool } }
	status, body, err := post(nil, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", []byte(request))
	reviewed = err == nil && status == http.StatusCreated && json.Unmarshal(body, &review) == nil
	return review.Status.Allowed, reviewed
}

// Forbidden reports whether the first of a cluster's servers that responds to a GET of path does so with 403.
func (c *Credential) Forbidden(ctx context.Context, cluster *api.Cluster, further []string, path string) bool {
	for _, address := range append([]string{cluster.Server}, further...) {
		server := *cluster
		server.Server = BaseURL(address).String()
		if status, _, err := c.send(ctx, server, http.MethodGet, path, nil); err == nil {
			return status == http.StatusForbidden
		}
	}
	return false
}

func (c *Credential) send(
	ctx context.Context, server api.Cluster, method, path string, body []byte,
) (int, []byte, error) {
	if server.Server == "" {
		return 0, nil, errors.New("a credential is sent only to an https:// server")
	}
	overrides := &clientcmd.ConfigOverrides{ClusterInfo: server, AuthInfo: *c.authInfo()}
	settings, err := clientcmd.NewDefaultClientConfig(api.Config{}, overrides).ClientConfig()
	if err != nil { // not wrapped: it may quote the password in a proxy-url
		return 0, nil, errors.New("its kubeconfig has an invalid certificate-authority or proxy-url")
	}
	transport, err := kubeconfigfile.Transport(settings)
	if err != nil {
		return 0, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, server.Server+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Close = true
	response, err := transport.RoundTrip(request) // follows no redirect, which would get the token
	if err != nil {
		return 0, nil, fmt.Errorf("%s: %w", server.Server, err)
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, 1<<20))
	return response.StatusCode, body, err
}
