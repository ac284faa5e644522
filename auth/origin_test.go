package auth

import (
	"net/http"
	"net/url"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// TestOriginIsThatOfTheCluster: what says who calls does not matter, and all that says who
// answers does.
func TestOriginIsThatOfTheCluster(t *testing.T) {
	ca, other := pki.NewAuthority("test CA").PEM, pki.NewAuthority("test CA").PEM
	origin := func(change func(*rest.Config)) string {
		t.Helper()
		c := &rest.Config{Host: "https://10.0.0.1:6443", CAData: ca, BearerToken: "a"}
		if change != nil {
			change(c)
		}
		k, err := OpenKubeconfig(KubeconfigOptions{Load: func() (*rest.Config, error) { return c, nil }})
		if err != nil {
			t.Fatal(err)
		}
		defer k.Close()
		return k.Endpoint().Origin
	}
	first := origin(nil)
	for name, change := range map[string]func(*rest.Config){
		"another token":      func(c *rest.Config) { c.BearerToken = "b" },
		"another user agent": func(c *rest.Config) { c.UserAgent = "b" },
		"another user":       func(c *rest.Config) { c.Impersonate.UserName = "b" },
	} {
		if origin(change) != first {
			t.Errorf("%s is another cluster", name)
		}
	}
	for name, change := range map[string]func(*rest.Config){
		"another server":       func(c *rest.Config) { c.Host = "https://10.0.0.2:6443" },
		"another path":         func(c *rest.Config) { c.Host += "/k8s/clusters/b" },
		"another authority":    func(c *rest.Config) { c.CAData = other },
		"another server name":  func(c *rest.Config) { c.ServerName = "b" },
		"no verification":      func(c *rest.Config) { c.TLSClientConfig = rest.TLSClientConfig{Insecure: true} },
		"another egress proxy": func(c *rest.Config) { c.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: "10.0.0.9:3128"}) },
	} {
		if origin(change) == first {
			t.Errorf("%s may be the same cluster", name)
		}
	}
}
