package clients

import "testing"

// runCommand returns the beginning of a command line that runs a program under kuberelay run. The
// log shows the address of the admin server, at which the test sees what kuberelay does.
func runCommand(r *relay) string {
	return "kuberelay run --kubeconfig=" + cluster.UserKubeconfig(proxyUser, upstreams[0].Index) + proxyFlags +
		" --log-level=info --namespace=" + r.namespace + " --only-namespaces=" + r.namespace
}

// An API server is killed while Helm waits for its pod.
func TestClientHelmUnderRun(t *testing.T) {
	install(t, "helm")
	r := newRelay(t, proxyUser)
	r.copy("chart")
	helm := r.launch(runCommand(r) + " -- helm upgrade --install shop ./chart --set pod=blue --wait")
	helm.until(r.has("pods", "blue"))
	helm.until(r.streaming)
	r.kill()
	r.schedule("blue")
	helm.finish(`STATUS: deployed`)
	r.checkFailover()
}

// An API server is killed while k9s shows pods under --read-only. The view is still updated, and
// that of namespaces has only the allowed one.
func TestClientK9sUnderRun(t *testing.T) {
	install(t, "k9s")
	r := newRelay(t, proxyUser)
	r.write(".config/k9s/config.yaml", "k9s: {skipLatestRevCheck: true}")
	r.createPod("first")
	k9s := openTerminal(r.shell, "'exec 2>run.log; "+runCommand(r)+" --read-only -- k9s'")
	k9s.await(`first .*Running`)
	r.admin = r.start("cat run.log").await(`"admin server listening".*"address":"([^"]+)"`)
	r.kill()
	r.createPod("second")
	k9s.await(`second .*Running`)
	k9s.press(":namespaces Enter")
	k9s.await(`(?i)namespaces\(all\)\[2\][\s\S]*` + r.namespace + `\S* +Active`) // k9s adds a row "all"
	r.checkFailover()
}
