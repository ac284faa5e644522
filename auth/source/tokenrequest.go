package source

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// MinTokenTTL is the shortest lifetime that an API server grants.
const MinTokenTTL = 10 * time.Minute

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

// EncodeTokenRequest returns the body of a request for a token.
func EncodeTokenRequest(audiences []string, ttl time.Duration) ([]byte, error) {
	return json.Marshal(&tokenRequest{
		APIVersion: "authentication.k8s.io/v1",
		Kind:       "TokenRequest",
		Spec:       tokenRequestSpec{Audiences: audiences, ExpirationSeconds: int64(ttl / time.Second)},
	})
}

// DecodeTokenRequest parses a TokenRequest response. now is when it arrived.
func DecodeTokenRequest(response []byte, now time.Time) (*Credential, error) {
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
