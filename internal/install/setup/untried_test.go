package setup

import (
	"net/http"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
)

func TestAnUnreachableClusterNamesTheServersThatWereNotTried(t *testing.T) {
	served := func(server string, others ...string) config.Cluster {
		load := func() (*rest.Config, error) { return &rest.Config{Host: server}, nil }
		return config.Cluster{Connection: config.Connection{Load: load}, Servers: others}
	}
	c := &cluster{client: new(http.Client), server: &api.Cluster{Server: "https://127.0.0.1:1"}, cfg: &config.Configuration{
		Clusters: []config.Cluster{
			served("https://127.0.0.1:8", "https://127.0.0.1:9"),
			served("https://127.0.0.1:2", "https://127.0.0.1:1", "https://127.0.0.1:3"),
		},
	}}
	const want = "(not tried: the cluster's API servers at 127.0.0.1:2, 127.0.0.1:3)"
	if _, err := c.uid(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want %s", err, want)
	}
	if warnings, _ := tryToken(t.Context(), c.server, c.cfg, "token", ""); !strings.Contains(strings.Join(warnings, ""), want) {
		t.Errorf("warnings %q, want %s", warnings, want)
	}
}
