package readiness

import (
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
)

func TestACredentialThatIsNeverSentIsWarnedOf(t *testing.T) {
	for name, c := range map[string]struct {
		servers []string
		want    int
	}{
		"only plain HTTP":         {[]string{"http://a", "http://b"}, 1},
		"a server with TLS":       {[]string{"https://a"}, 0},
		"another server with TLS": {[]string{"http://a", "https://b"}, 0},
	} {
		load := func() (*rest.Config, error) { return &rest.Config{Host: c.servers[0]}, nil }
		client := config.Client{Grants: []config.Grant{{}}}
		got := Warnings(&config.Configuration{
			Clusters:    []config.Cluster{{Connection: config.Connection{Load: load}, Servers: c.servers[1:]}},
			Credentials: []auth.CredentialConfig{{}, {Name: "unused"}}, Clients: []config.Client{client, client},
		})
		if len(got) != c.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
