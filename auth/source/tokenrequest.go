package source

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	// tokenRequestTimeout bounds one request for a token.
	tokenRequestTimeout = 20 * time.Second
	// defaultTokenTTL is kube-apiserver's default.
	defaultTokenTTL = time.Hour
	// MinTokenTTL is the shortest lifetime that an API server grants.
	MinTokenTTL = 10 * time.Minute
)

// tokenRequest has the fields of an authentication.k8s.io/v1 TokenRequest that are used here, see
// https://kubernetes.io/docs/reference/kubernetes-api/authentication-resources/token-request-v1/
type tokenRequest struct {
	APIVersion string              `json:"apiVersion"`
	Kind       string              `json:"kind"`
	Spec       tokenRequestSpec    `json:"spec"`
	Status     *tokenRequestStatus `json:"status,omitempty"`
}

type tokenRequestSpec struct {
	Audiences         []string `json:"audiences"`
	ExpirationSeconds int64    `json:"expirationSeconds"`
}

type tokenRequestStatus struct {
	Token               string    `json:"token"`
	ExpirationTimestamp time.Time `json:"expirationTimestamp"`
}

// ServiceAccount is a service account whose tokens are requested from the API server, with
// another credential.
type ServiceAccount struct {
	Credential     string // the name of the credential that requests them
	Cluster        string
	Namespace      string
	ServiceAccount string
	TTL            time.Duration // the lifetime to request; 0 means an hour
	Audiences      []string
}

// Answer is a cluster's response to a [Post].
type Answer struct {
	Body   []byte
	Status int
	// Generation is the generation of the endpoint that responded.
	Generation uint64
}

// Post sends a POST with a JSON body to a path of a cluster, using another configured credential. It
// returns an error only if the cluster does not respond or that credential cannot be obtained. It must
// return when ctx ends.
type Post func(ctx context.Context, cluster, credential, path string, body []byte) (Answer, error)

// User returns the service account as a user.
func (a ServiceAccount) User(post Post) *User {
	if a.TTL == 0 {
		a.TTL = defaultTokenTTL
	}
	parts := []string{
		"service account", a.Credential, a.Cluster, a.Namespace, a.ServiceAccount, strconv.FormatInt(int64(a.TTL), 10),
	}
	return &User{Source: &Source{
		Kind:     fmt.Sprintf("token of service account %s/%s in cluster %q", a.Namespace, a.ServiceAccount, a.Cluster),
		Identity: Identify(append(parts, a.Audiences...)...),
		Fetch:    func(ctx context.Context) (*Credential, error) { return a.fetch(ctx, post) },
		Timeout:  tokenRequestTimeout,
	}}
}

// fetch requests a token. Its errors never quote the response body.
func (a *ServiceAccount) fetch(ctx context.Context, post Post) (*Credential, error) {
	body, err := json.Marshal(&tokenRequest{
		APIVersion: "authentication.k8s.io/v1",
		Kind:       "TokenRequest",
		Spec:       tokenRequestSpec{Audiences: a.Audiences, ExpirationSeconds: int64(a.TTL / time.Second)},
	})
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
	c, err := tokenRequestCredential(response.Body, time.Now())
	if err != nil {
		return nil, err
	}
	c.Bound = Bound{a.Cluster, response.Generation}
	return c, nil
}

// statusError returns an error that explains a status code other than success.
func (a *ServiceAccount) statusError(status int) error {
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

// tokenRequestCredential parses a TokenRequest response. now is when it arrived.
func tokenRequestCredential(response []byte, now time.Time) (*Credential, error) {
	var r tokenRequest
	switch err := json.Unmarshal(response, &r); {
	case err != nil || r.Kind != "TokenRequest" || !strings.HasPrefix(r.APIVersion, "authentication.k8s.io/"):
		return nil, fmt.Errorf("the response (%d bytes) is not a TokenRequest of authentication.k8s.io", len(response))
	case r.Status == nil || r.Status.Token == "":
		return nil, errors.New("the TokenRequest response contains no token")
	case r.Status.ExpirationTimestamp.IsZero():
		return nil, errors.New("the TokenRequest response does not say when the token expires")
	}
	c, err := bearerCredential(r.Status.Token)
	if err != nil {
		return nil, err
	}
	if expiry := r.Status.ExpirationTimestamp; !expiry.After(now) {
		return nil, expired("token", expiry)
	}
	c.Validity = ValidFor(now, r.Status.ExpirationTimestamp)
	return c, nil
}
