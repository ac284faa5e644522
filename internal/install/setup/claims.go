package setup

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"
)

// claims are the JWT claims of a service account token. They are not verified.
type claims struct {
	Subject    string `json:"sub"`
	Expiry     int64  `json:"exp"`
	Kubernetes struct {
		ServiceAccount struct{ UID string }
	} `json:"kubernetes.io"`
	SecretsAccountUID string `json:"kubernetes.io/serviceaccount/service-account.uid"` // in a Secret's token
	Secret            string `json:"kubernetes.io/serviceaccount/secret.name"`

	header struct {
		KeyID string `json:"kid"`
	}
}

// claimsOf returns the claims of a JWT, and empty claims for any other token.
func claimsOf(token string) (c claims) {
	if parts := strings.Split(token, "."); len(parts) == 3 {
		raw, _ := base64.RawURLEncoding.DecodeString(parts[1])
		_ = json.Unmarshal(raw, &c)
		raw, _ = base64.RawURLEncoding.DecodeString(parts[0])
		_ = json.Unmarshal(raw, &c.header)
	}
	return c
}

func (c claims) expires() time.Time {
	if c.Expiry == 0 {
		return time.Time{}
	}
	return time.Unix(c.Expiry, 0)
}

// accountUID returns the UID of the token's service account.
func (c claims) accountUID() string {
	return cmp.Or(c.Kubernetes.ServiceAccount.UID, c.SecretsAccountUID)
}

// account returns the token's service account; ok is false if it has none.
func (c claims) account() (namespace, name string, ok bool) {
	rest, ok := strings.CutPrefix(c.Subject, "system:serviceaccount:")
	namespace, name, _ = strings.Cut(rest, ":")
	return namespace, name, ok && len(content.IsDNS1123Label(namespace)) == 0 && len(content.IsDNS1123Subdomain(name)) == 0
}
