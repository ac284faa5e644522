package clients

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

// An API server is killed in the middle of a rollout. Both programs exit if they
// cannot renew their leases. A controller-runtime manager is tested in test/e2e.
func TestClientControllerManagerAndScheduler(t *testing.T) {
	install(t, "kube-controller-manager")
	install(t, "kube-scheduler")
	bothWays(t, func(t *testing.T, r *relay) {
		const kubectl, running = "kubectl --namespace=$NAMESPACE ", "pods?fieldSelector=status.phase=Running"
		manager, scheduler := startControllers(r.shell, "--leader-elect-resource-namespace=$NAMESPACE")
		r.copy("shop")
		r.run(kubectl + "apply -f shop;" + kubectl + "scale deployment shop --replicas=10")
		manager.until(r.counts(running, 10))

		r.run(kubectl + "set image deployment shop main=next")
		r.kill()
		// A leader gives up ten seconds after its last renewal.
		deadline := time.Now().Add(15 * time.Second)
		r.run(kubectl+"rollout status deployment shop", "successfully rolled out")
		r.run(kubectl + "delete deployment shop")
		manager.until(r.has("pods"))
		manager.until(r.renewed("kube-controller-manager", deadline))
		scheduler.until(r.renewed("kube-scheduler", deadline))
	})
}

// startControllers starts kube-controller-manager and kube-scheduler with the
// shell's kubeconfig.
func startControllers(s *shell, flags string) (manager, scheduler *process) {
	s.t.Helper()
	// kwok's nodes have no leases, so the controller of their life cycle would
	// evict all pods. Without it, nothing removes the taint of a new node.
	for _, node := range cluster.Nodes() {
		s.run("kubectl patch node " + node + ` --patch='{"spec": {"taints": null}}'`)
	}
	flags += " --kubeconfig=$KUBECONFIG --secure-port=0"
	manager = s.start("kube-controller-manager --controllers='*,-nodelifecycle' --root-ca-file=" + cluster.CAFile() + " " + flags)
	return manager, s.start("kube-scheduler " + flags)
}

// renewed returns a check that a lease was renewed after a time.
func (r *relay) renewed(name string, after time.Time) func() error {
	return func() error {
		var lease struct{ Spec struct{ RenewTime time.Time } }
		check(r.t, cluster.Do(r.t.Context(), http.MethodGet, "/apis/coordination.k8s.io/v1/namespaces/"+r.namespace+"/leases/"+name, nil, &lease))
		if lease.Spec.RenewTime.Before(after) {
			return fmt.Errorf("%s last renewed its lease at %v", name, lease.Spec.RenewTime)
		}
		return nil
	}
}
