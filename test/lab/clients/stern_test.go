package clients

import (
	"fmt"
	"strings"
	"testing"
)

// stern prints every line once, never reopens a log, and still finds new pods.
func TestClientStern(t *testing.T) {
	install(t, "stern")
	bothWays(t, func(t *testing.T, r *relay) {
		r.createPodWithID("first")
		stern := r.start("stern . --namespace=$NAMESPACE --include=$NAMESPACE --color=never")
		want := "+ first › main\n"
		for i := range 10 {
			line := fmt.Sprintf("%s line %d\n", r.namespace, i)
			check(t, cluster.AppendLog(line))
			if i == 5 {
				r.kill()
			}
			stern.await(line)
			want += "first main " + line
		}
		r.createPodWithID("second")
		stern.await(`second main \S+ line 9`)
		if got, _, _ := strings.Cut(stern.output(), "+ second"); got != want {
			t.Errorf("stern printed\n%s\nwant\n%s", got, want)
		}
	})
}

// createPodWithID gives the pod's container an ID, which kwok does not. stern
// ignores containers without one.
func (r *relay) createPodWithID(name string) {
	r.t.Helper()
	r.createPod(name)
	kubectl := "kubectl --namespace=$NAMESPACE --kubeconfig=" + cluster.Kubeconfig()
	r.run(kubectl + " wait --for=condition=Ready --timeout=1h pod " + name)
	r.run(kubectl + " patch --subresource=status --type=json pod " + name +
		` --patch='[{"op": "add", "path": "/status/containerStatuses/0/containerID", "value": "kwok://main"}]'`)
}
