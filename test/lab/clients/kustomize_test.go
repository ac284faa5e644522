package clients

import "testing"

// kustomize never calls a cluster itself: kubectl applies what it prints.
func TestClientKustomize(t *testing.T) {
	install(t, "kustomize")
	bothWays(t, func(t *testing.T, r *relay) {
		const apply = "kustomize build shop | kubectl apply --server-side -f -"
		r.copy("shop")
		r.run("cd shop; kustomize create --autodetect --namespace=$NAMESPACE")
		r.run(apply)
		r.kill()
		r.run("cd shop; kustomize edit set nameprefix second-")
		r.run(apply)
		check(t, r.has("services", "second-shop", "shop")())
	})
}
