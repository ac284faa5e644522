package clients

import "testing"

// An API server is killed during each command, while Helm waits for its pod.
func TestClientHelm(t *testing.T) {
	install(t, "helm")
	bothWays(t, func(t *testing.T, r *relay) {
		r.copy("chart")
		r.export("HELM_NAMESPACE", r.namespace)
		for _, step := range []struct{ command, pod string }{
			{"helm install shop ./chart --set pod=blue --wait", "blue"},
			{"helm upgrade shop ./chart --set pod=green --wait", "green"},
			{"helm rollback shop 1 --wait", "blue"},
		} {
			helm := r.start(step.command)
			helm.until(r.has("pods", step.pod))
			helm.until(r.streaming)
			r.kill()
			r.schedule(step.pod)
			helm.finish()
		}
		r.run("unset KUBECONFIG\n"+r.recipe("helm --kube-apiserver"), `web +1/1`, `shop\s+\S+\s+3\s.*deployed`)
		r.run("helm uninstall shop --wait")
		check(t, r.has("secrets")())
	})
}
