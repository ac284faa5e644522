package runfiles

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

func TestOtherContextsExistAndAreRefused(t *testing.T) {
	d := create(t)
	check(t, d.WriteKubeconfig(Access{Address: "127.0.0.1:4000", Token: "throwaway", ContextName: "prod", Contexts: []string{"arn:aws/eu", "prod", "staging"}}))
	k, err := clientcmd.LoadFromFile(d.kubeconfig())
	check(t, err)
	ask := func(context string, edit func(*rest.Config)) (string, error) {
		c, err := clientcmd.NewNonInteractiveClientConfig(*k, context, &clientcmd.ConfigOverrides{}, nil).ClientConfig()
		check(t, err)
		edit(c)
		client, err := rest.HTTPClientFor(c)
		check(t, err)
		req, _ := http.NewRequest(http.MethodGet, c.Host+"/api", nil)
		req.Close = true
		resp, err := client.Do(req)
		if err != nil {
			return "", err
		}
		defer resp.Body.Close()
		io.Copy(io.Discard, resp.Body)
		return resp.Status + " " + resp.Header.Get("Warning"), nil // kubectl drops the body of discovery
	}
	for _, other := range []string{"staging", "arn:aws/eu"} {
		if got, err := ask(other, func(*rest.Config) {}); err != nil || !strings.HasPrefix(got, "403") || !strings.Contains(got, "kuberelay run --context="+other) {
			t.Errorf("%s: %q, %v", other, got, err)
		}
	}
	if got, err := ask("staging", func(c *rest.Config) { c.BearerToken = "" }); err != nil || !strings.HasPrefix(got, "403") || strings.Contains(got, "staging") {
		t.Errorf("without the token: %q, %v, want a refusal without names", got, err)
	}
	if got := k.Clusters[k.Contexts["prod"].Cluster].Server; got != "https://127.0.0.1:4000" {
		t.Errorf("the context in use leads to %s", got)
	}
	check(t, d.Remove())
	if got, err := ask("staging", func(*rest.Config) {}); err == nil {
		t.Errorf("after the end: %q", got)
	}
}
