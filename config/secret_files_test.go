package config

import (
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
)

func TestSecretFiles(t *testing.T) {
	c := Configuration{
		Credentials: []auth.CredentialConfig{{TokenFile: "/token"}, {TokenFile: "/token"}},
		Listeners:   []Listener{{}, {TLS: &ListenerTLS{CertFile: "/tls.crt", KeyFile: "/tls.key"}}},
	}
	c.Gossip.SecretKeyFiles, c.Gossip.Relay.KeyFile = []string{"/gossip.key"}, "/relay.key"
	if got, want := c.SecretFiles(), []string{"/gossip.key", "/relay.key", "/tls.key", "/token"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
