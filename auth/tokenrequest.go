package auth

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/auth/source"
)

const (
	// tokenRequestTimeout bounds one request for a token.
	tokenRequestTimeout = 20 * time.Second
	// defaultTokenTTL is kube-apiserver's default.
	defaultTokenTTL = time.Hour
)

// user returns the service account as a user.
func (a ServiceAccountToken) user(post source.Post) *source.User {
	if a.TTL == 0 {
		a.TTL = defaultTokenTTL
	}
	parts := []string{
		"service account", a.Credential, a.Cluster, a.Namespace, a.ServiceAccount, strconv.FormatInt(int64(a.TTL), 10),
	}
	return &source.User{Source: &source.Source{
		Kind:     fmt.Sprintf("token of service account %s/%s in cluster %q", a.Namespace, a.ServiceAccount, a.Cluster),
		Identity: source.Identify(append(parts, a.Audiences...)...),
		Fetch:    func(ctx context.Context) (*source.Credential, error) { return a.fetch(ctx, post) },
		Timeout:  tokenRequestTimeout,
	}}
}

// fetch requests a token. Its errors never quote the response body.
func (a *ServiceAccountToken) fetch(ctx context.Context, post source.Post) (*source.Credential, error) {
	body, err := source.EncodeTokenRequest(a.Audiences, a.TTL)
	if err != nil {
		return nil, err
	}
	path := "/api/v1/namespaces/" + url.PathEscape(a.Namespace) +
		"/serviceaccounts/" + url.PathEscape(a.ServiceAccount) + "/token"
	response, err := post(ctx, a.Cluster, a.Credential, path, body)
	if err != nil {
		return nil, fmt.Errorf("request with credential %q: %w", a.Credential, err)
	}
	if err := a.statusError(response.Status); err != nil {
		return nil, err
	}
	c, err := source.DecodeTokenRequest(response.Body, time.Now())
	if err != nil {
		return nil, err
	}
	c.Bound = source.Bound{Cluster: a.Cluster, Generation: response.Generation}
	return c, nil
}

// statusError returns an error that explains a status code other than success.
func (a *ServiceAccountToken) statusError(status int) error {
	switch status {
	case http.StatusOK, http.StatusCreated:
		return nil
	case http.StatusUnauthorized:
		return fmt.Errorf("the cluster does not accept credential %q (401)", a.Credential)
	case http.StatusForbidden:
		return fmt.Errorf("credential %q may not request it (403): it needs the verb create on serviceaccounts/token for %q in namespace %q",
			a.Credential, a.ServiceAccount, a.Namespace)
	case http.StatusNotFound:
		return fmt.Errorf("the service account does not exist (404): create it, and allow credential %q the verb create on serviceaccounts/token for it", a.Credential)
	case http.StatusBadRequest, http.StatusUnprocessableEntity:
		return fmt.Errorf("the cluster does not accept the request (%d): check ttl and audiences", status)
	default:
		return fmt.Errorf("the cluster returned HTTP %d", status)
	}
}
