package clients

import (
	"encoding/json"
	"net"
	"strings"
	"testing"
)

// The command of a development container runs here without the container.
func TestClientSocket(t *testing.T) {
	t.Run("proxy", func(t *testing.T) {
		r := newRelay(t, proxyUser)
		r.launch(proxyCommand() + " " + strings.ReplaceAll(r.recipe("--unix-socket=DIRECTORY"), "DIRECTORY", r.dir)).await("Starting to serve")
		r.checkSocket()
	})
	t.Run("serve", func(t *testing.T) {
		r := startServe(t)
		r.checkSocket()
		r.write("headers", strings.ReplaceAll(r.recipe("Authorization: Bearer TOKEN"), "TOKEN", read(t, r.path("relay.token"))))
		r.run(r.recipe("curl --cacert"), `"gitVersion"`)
	})
}

func (r *relay) checkSocket() {
	r.t.Helper()
	var container struct{ PostStartCommand string }
	check(r.t, json.Unmarshal([]byte(r.recipe("postStartCommand")), &container))
	port := freePort(r.t)
	r.plain = "127.0.0.1:" + port
	r.start(strings.Replace(container.PostStartCommand, ":8001", ":"+port, 1) + " wait $!").until(func() error {
		conn, err := net.Dial("tcp", r.plain)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	r.run(r.recipe("curl --unix-socket"), `(?s)"PodList".*"PodList"`)
	r.checkKubectlWatch()
}

// checkKubectlWatch kills the API server of a kubectl that has no credential.
// kubectl exits when its watch ends.
func (r *relay) checkKubectlWatch() {
	r.t.Helper()
	kubectl := r.start("kubectl --kubeconfig=/dev/null --server=http://" + r.plain + " --namespace=$NAMESPACE get configmaps --watch --output=name")
	kubectl.until(r.streaming)
	r.create("configmaps", named("first"))
	kubectl.await("configmap/first\n")
	r.kill()
	r.create("configmaps", named("second"))
	kubectl.await("configmap/first\nconfigmap/second\n")
	r.checkFailover()
}
