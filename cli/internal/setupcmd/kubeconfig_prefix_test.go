package setupcmd

import (
	"testing"

	"github.com/kuberelay/kuberelay/config"
)

func TestAKubeconfigHasThePrefixThatItsListenerStrips(t *testing.T) {
	t.Parallel()
	for prefix, want := range map[string]string{
		"/":     "http://127.0.0.1:8001",
		"/api/": "http://127.0.0.1:8001",
		"/k8s/": "http://127.0.0.1:8001/k8s",
	} {
		l := config.DefaultListener("me", "127.0.0.1:8001", "prod")
		l.APIPrefix = prefix
		w := kubeconfigOptions{listener: l.Name}
		k, _, err := w.kubeconfig(t.Context(), &config.Configuration{Listeners: []config.Listener{l}})
		if err != nil {
			t.Fatal(err)
		}
		if got := k.Clusters["prod"].Server; got != want {
			t.Errorf("apiPrefix %s: the server is %s, want %s", prefix, got, want)
		}
	}
}
