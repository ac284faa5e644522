package clients

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// Argo CD's engine watches every type of the cluster. It prunes only what it has
// seen there, so pruning an object from after the kill shows that it still watches.
func TestClientArgoEngine(t *testing.T) {
	long(t)
	build(t, "gitops-agent", "gitops", "tool")
	bothWays(t, func(t *testing.T, r *relay) {
		if r.tls != "" {
			r.useClusterSecret()
		}
		commit := func(name string) {
			r.write("new.yaml", fmt.Sprintf("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: %s}\n", name, r.namespace))
			r.run("cd repository; mv ../new.yaml settings.yaml; git add .; git -c user.name=test -c user.email=test@example.org commit -m " + name)
		}
		r.run("git init repository")
		commit("first")
		agent := r.start("gitops-agent $PWD/repository --default-namespace=$NAMESPACE --resync-seconds=3 --port=0")
		agent.until(r.has("configmaps", "first"))
		r.kill()
		for _, name := range []string{"second", "third"} {
			commit(name)
			agent.until(r.has("configmaps", name))
		}
	})
}

const secretKubeconfig = `apiVersion: v1
kind: Config
current-context: argo
clusters: [{name: argo, cluster: {server: %q, certificate-authority-data: %q}}]
users: [{name: argo, user: {token: %q}}]
contexts: [{name: argo, context: {cluster: argo, user: argo}}]
`

// useClusterSecret replaces the kubeconfig with the fields that Argo CD reads from
// its cluster Secret. The engine alone knows no such Secrets.
func (r *relay) useClusterSecret() {
	r.t.Helper()
	text := strings.NewReplacer(
		"TOKEN", read(r.t, r.path("relay.token")),
		"relay.crt in base64", base64.StdEncoding.EncodeToString([]byte(read(r.t, r.path("relay.crt")))),
	).Replace(r.recipe("secret-type: cluster"))
	r.write("secret.yaml", text)
	check(r.t, cluster.Create(r.t.Context(), "/api/v1/namespaces", named("argocd")))
	r.run("kubectl apply -f secret.yaml")

	var secret struct {
		StringData struct{ Server, Config string }
	}
	check(r.t, yaml.Unmarshal([]byte(text), &secret))
	var config struct {
		BearerToken     string
		TLSClientConfig struct{ CAData string }
	}
	check(r.t, json.Unmarshal([]byte(secret.StringData.Config), &config))
	r.write("relay.kubeconfig", fmt.Sprintf(secretKubeconfig, secret.StringData.Server, config.TLSClientConfig.CAData, config.BearerToken))
}
