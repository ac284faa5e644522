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

// tokenRequest is authentication.k8s.io/v1's, as far as it is used here, see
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
	TTL            time.Duration // to ask for; 0: an hour
	Audiences      []string
}

// Answer is a cluster's answer to a [Post].
type Answer struct {
	Body   []byte
	Status int
	// Generation is that of the endpoint that answered.
	Generation uint64
}

// Post sends a POST with a JSON body to a path of a cluster, using another configured credential.
// It returns an error only if the cluster does not answer or that credential cannot be obtained. It
// must return when ctx ends.
type Post func(ctx context.Context, cluster, credential, path string, body []byte) (Answer, error)

// User returns the service account as a user.
func (a ServiceAccount) User(post Post) *User {
	if a.TTL == 0 {
		a.TTL = defaultTokenTTL
	}
	parts := []string{"service account", a.Credential, a.Cluster, a.Namespace, a.ServiceAccount, strconv.FormatInt(int64(a.TTL), 10)}
	return &User{Source: &Source{
		Kind:     fmt.Sprintf("token of service account %s/%s in cluster %q", a.Namespace, a.ServiceAccount, a.Cluster),
		Identity: Identify(append(parts, a.Audiences...)...),
		Fetch:    func(ctx context.Context) (*Credential, error) { return a.fetch(ctx, post) },
		Timeout:  tokenRequestTimeout,
	}}
}

// fetch requests a token. Its errors quote nothing of the answer's body.
func (a *ServiceAccount) fetch(ctx context.Context, post Post) (*Credential, error) {
	body, err := json.Marshal(&tokenRequest{
		APIVersion: "authentication.k8s.io/v1",
		Kind:       "TokenRequest",
		Spec:       tokenRequestSpec{Audiences: a.Audiences, ExpirationSeconds: int64(a.TTL / time.Second)},
	})
	if err != nil {
		return nil, err
	}
	path := "/api/v1/namespaces/" + url.PathEscape(a.Namespace) + "/serviceaccounts/" + url.PathEscape(a.ServiceAccount) + "/token"
	answer, err := post(ctx, a.Cluster, a.Credential, path, body)
	if err != nil {
		return nil, fmt.Errorf("request with credential %q: %w", a.Credential, err)
	}
	if err := a.verdict(answer.Status); err != nil {
		return nil, err
	}
	c, err := tokenRequestCredential(answer.Body, time.Now())
	if err != nil {
		return nil, err
	}
	c.Bound = Bound{a.Cluster, answer.Generation}
	return c, nil
}

// verdict returns an error that explains a status code other than success.
func (a *ServiceAccount) verdict(status int) error {
	switch status {
	case http.StatusOK, http.StatusCreated:
		return nil
	case http.StatusUnauthorized:
		return fmt.Errorf("the cluster does not accept credential %q (401)", a.Credential)
	case http.StatusForbidden:
		return fmt.Errorf("credential %q may not request it (403): it needs the verb create on serviceaccounts/token for %q in namespace %q", a.Credential, a.ServiceAccount, a.Namespace)
	case http.StatusNotFound:
		return fmt.Errorf("the service account does not exist (404): create it, and allow credential %q the verb create on serviceaccounts/token for it", a.Credential)
	case http.StatusBadRequest, http.StatusUnprocessableEntity:
		return fmt.Errorf("the cluster does not accept the request (%d): check ttl and audiences", status)
	default:
		return fmt.Errorf("the cluster answered %d", status)
	}
}

// tokenRequestCredential reads an answer that came at now.
func tokenRequestCredential(answer []byte, now time.Time) (*Credential, error) {
	var r tokenRequest
	switch err := json.Unmarshal(answer, &r); {
	case err != nil || r.Kind != "TokenRequest" || !strings.HasPrefix(r.APIVersion, "authentication.k8s.io/"):
		return nil, fmt.Errorf("the answer (%d bytes) is not a TokenRequest of authentication.k8s.io", len(answer))
	case r.Status == nil || r.Status.Token == "":
		return nil, errors.New("the answer has no token")
	case r.Status.ExpirationTimestamp.IsZero():
		return nil, errors.New("the answer does not say when the token expires")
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
