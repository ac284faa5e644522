package clients

import (
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

const administratorFormat = `current-context: prod
contexts: [{name: prod, context: {cluster: prod, user: admin, namespace: %s}}]
clusters: [{name: prod, cluster: {server: %q, certificate-authority-data: %s}}]
users: [{name: admin, user: {token: %q}}]
`

// asAdministrator returns a shell whose ~/.kube/config is an administrator's, with the context prod.
func asAdministrator(t *testing.T) *relay {
	t.Helper()
	r := newRelay(t, "admin")
	authority := base64.StdEncoding.EncodeToString([]byte(read(t, cluster.CAFile())))
	r.write(".kube/config", fmt.Sprintf(administratorFormat, r.namespace, upstreams[0].URL(), authority, cluster.Token("admin")))
	r.export("KUBECONFIG", r.path(".kube/config"))
	return r
}

// directFormat configures the MCP server without kuberelay.
const directFormat = `{"mcpServers": {"kubernetes": {"command": "node", "args": ["node_modules/mcp-server-kubernetes/dist/index.js"], "env": {"KUBECONFIG": %q}}}}`

// What the agent prints if it can read its pod, and cannot delete it.
const (
	agentReads    = `kubectl_get: .*"name": "shop"`
	agentIsDenied = `kubectl_delete: .*--read-only refuses delete on pods "shop"`
)

func TestClientMCPServerStartedByRun(t *testing.T) {
	modules := nodeModules(t, "mcp")
	r := asAdministrator(t)
	r.createPod("shop")
	check(t, os.Symlink(modules, r.path("node_modules")))
	r.write("agent.mjs", read(t, "testdata/mcp/agent.js"))
	r.write(".npmrc", "offline=true\nupdate-notifier=false")

	r.write("mcp.json", recipeIn(t, "run.md", `"mcpServers"`))
	r.run("node agent.mjs mcp.json $NAMESPACE shop", agentReads, agentIsDenied)
	check(t, r.has("pods", "shop")())

	// Without run, the same calls delete the pod.
	r.write("direct.json", fmt.Sprintf(directFormat, r.path(".kube/config")))
	r.run("node agent.mjs direct.json $NAMESPACE shop", agentReads, `kubectl_delete: .*deleted`)
	eventually(t, r.has("pods"))
}

// search prints what it can see of the user: new files and processes that have a text, which
// arrives on standard input, and sockets. Its arguments are where to look, and since when.
const search = `read -r secret
find "$1" -path /proc -prune -o -path /sys -prune -o -name node_modules -prune -o -type s -printf 'socket %p\n' -o -type f -newerct "@$2" -print |
	while read -r file; do
		case $file in socket*) echo "found: $file" ;; *) printf '%s\n' "$secret" | grep -qsFf - "$file" && echo "found: $file" ;; esac
	done
for process in /proc/[0-9]*; do
	printf '%s\n' "$secret" | grep -qsaFf - "$process/environ" "$process/cmdline" && echo "found: process $(cat "$process/comm")"
done
echo searched
`

func TestClientAgentInASandbox(t *testing.T) {
	modules, began := nodeModules(t, "mcp"), time.Now().Add(-time.Second).Unix()
	r, token := asAdministrator(t), cluster.Token("admin")
	r.createPod("shop")
	r.write(".aws/credentials", token)
	r.export("AWS_SESSION_TOKEN", token)
	agent, err := net.Listen("unix", r.path("ssh-agent.sock"))
	check(t, err)
	defer agent.Close()
	r.write("sandbox", recipeIn(t, "run.md", "bwrap --unshare-all"))
	r.write("project/search", search)
	r.write("project/agent.mjs", read(t, "testdata/mcp/agent.js"))
	r.write("project/mcp.json", fmt.Sprintf(directFormat, r.path(".kube/config")))
	r.run(fmt.Sprintf(`chmod +x sandbox; mkdir project/bin; cp -a %s project; cp -L %s/kube{ctl,relay} "$(command -v node)" project/bin`, modules, bin))
	in := `cd project; PATH=$PWD/bin:/usr/bin:/bin; `
	if os.Getuid() == 0 { // the recipe is for people without root
		check(t, os.Chmod(filepath.Dir(r.dir), 0o711))
		r.run("chown -R 65534:65534 .")
		in += "setpriv --reuid=65534 --regid=65534 --clear-groups "
	}
	const sandboxed = "kuberelay run --read-only -- ../sandbox "

	r.run(in+sandboxed+"node agent.mjs mcp.json $NAMESPACE shop", agentReads, agentIsDenied)
	check(t, r.has("pods", "shop")())

	since := fmt.Sprintf(` %d <<<"$AWS_SESSION_TOKEN"`, began)
	r.run(in+"sh search $HOME"+since, `found: .*/.kube/config`, `found: .*/.aws/credentials`, `found: socket`, `found: process`)
	if out := r.run(in + sandboxed + "sh search /" + since + " 2>/dev/null"); out != "searched\n" {
		t.Errorf("inside the sandbox:\n%s", out)
	}
	r.run(`! kuberelay run --read-only -- ./sandbox true`, `start in a project's directory`)
}

func TestClientPlanJobsUnderRun(t *testing.T) {
	install(t, "helm")
	r := asAdministrator(t)
	r.copy("chart")
	r.write("shop.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: shop}, data: {color: green}}")
	r.write("new.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: new}}")
	r.run("helm install shop ./chart --set pod=blue; kubectl create configmap shop --from-literal=color=blue")
	const state = "kubectl get configmaps,secrets,pods -o custom-columns=:metadata.name,:metadata.uid,:metadata.deletionTimestamp,:data"
	before := r.run(state)

	// As in a pod of a CI system. These addresses are the lab's, and would give all rights.
	r.export("HELM_KUBEAPISERVER", upstreams[0].URL())
	r.export("HELM_KUBETOKEN", cluster.Token("admin"))
	r.run("set +e\n"+recipeIn(t, "run.md", "kubectl diff"), `\+ +color: green`, `shop\s+\S+\s+1\s.*deployed`, `STATUS: pending-upgrade`)
	const plan = "kuberelay run --read-only --allow-dry-run -- "
	r.run(plan+"kubectl apply --dry-run=server -f shop.yaml -f new.yaml", `shop configured \(server dry run\)`, `new created \(server dry run\)`)
	r.run(plan+"kubectl apply --dry-run=server --server-side --force-conflicts -f shop.yaml", `serverside-applied \(server dry run\)`)
	r.run(plan+"kubectl delete --dry-run=server configmap shop", `deleted.* \(server dry run\)`)
	r.run("! "+plan+"kubectl delete configmap shop", `--read-only refuses delete on configmaps "shop"`)
	r.run("! "+plan+"helm list", `--read-only refuses list on secrets`)
	r.run("! kuberelay run --read-only --allow-secrets --allow-dry-run -- helm upgrade shop ./chart --set pod=green", `--read-only refuses create on secrets`)
	if after := r.run(state); after != before {
		t.Errorf("the namespace has changed from\n%s\nto\n%s", before, after)
	}
	r.run("kuberelay run --only-namespaces=$NAMESPACE-new -n $NAMESPACE-new -- helm install shop ./chart --set pod=blue --create-namespace", `STATUS: deployed`)
}

// Each shell's start-up files set KUBECONFIG to the administrator's.
func TestClientShellsUnderRun(t *testing.T) {
	long(t)
	const posix = "export KUBECONFIG=$HOME/.kube/config\nPS1='(${KUBERELAY_RUN-}) own>'\n"
	for name, c := range map[string]struct{ file, text, change string }{
		"bash": {".bashrc", posix, "KUBECONFIG=$HOME/.kube/config"},
		"zsh":  {".zshrc", posix + "setopt prompt_subst; precmd_functions=()", "KUBECONFIG=$HOME/.kube/config"},
		"fish": {".config/fish/config.fish", "set -gx KUBECONFIG ~/.kube/config\nfunction fish_prompt; echo \"($KUBERELAY_RUN) own>\"; end", "set KUBECONFIG ~/.kube/config"},
	} {
		t.Run(name, func(t *testing.T) {
			r := asAdministrator(t)
			r.createPod("shop")
			r.write(c.file, c.text)
			check(t, os.MkdirAll(r.path(".local/share/fish/generated_completions"), 0o700)) // or fish reads all manual pages
			w := openTerminal(r.shell, "env SHELL="+name+` PATH="$PATH" kuberelay run --read-only`)
			w.await(`this shell uses the context prod with --read-only[\s\S]*\(prod --read-only\) own>`)
			w.press("'kubectl delete pod shop' Enter")
			w.await(`--read-only refuses delete`)
			w.press("'" + c.change + "' Enter")
			w.await(`warning: KUBECONFIG has changed.*\s+\(\) own>`)
			w.press("exit Enter")
			check(t, r.has("pods", "shop")())
		})
	}
}
