package clients

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// twoHosts lets the manual's commands run on one machine. Each host is a directory and a loopback
// address: ssh changes the directory, and systemctl starts the process of the current one.
// hosts update runs the program ssh, so that is a script with the same functions.
const twoHosts = `
etc=$HOME/one
kuberelay() {
	case $1 in
	init) command kuberelay "$@" --dir="$etc" --issuer-certificate-authority="$ISSUER_AUTHORITY" ;;
	join) command kuberelay "$@" --dir="$etc" ;;
	*) command kuberelay "$@" --config="$etc/config.yaml" ;;
	esac
}
ssh() { (etc=$HOME/two; "${@:2}"); }
mkdir -p "$HOME/programs"
PATH=$HOME/programs:$PATH
cat >"$HOME/programs/ssh" <<SCRIPT
#!/bin/bash
$(declare -f kuberelay)
while getopts To: _; do :; done
shift \$OPTIND
etc=$HOME/two
eval "\$*"
SCRIPT
chmod +x "$HOME/programs/ssh"
systemctl() {
	(echo $BASHPID >"$etc.pid"; exec kuberelay serve --config="$etc/config.yaml") >"$etc.log" 2>&1 &
	timeout 120 sh -c 'until test -S "$0/admin.sock"; do sleep 0.1; done' "$etc"
}
`

// writers are the ways in which the person writes with the context $C. Each creates the ConfigMap
// that has its name, in the namespace $NS.
var writers = map[string]string{
	"kubectl": `kubectl --context=$C -n $NS create configmap kubectl`,
	"proxy": `kubectl --context=$C proxy --unix-socket=$C.sock &
trap "kill $!" EXIT
curl -fsS --retry 60 --retry-all-errors --retry-delay 1 --unix-socket $C.sock http://localhost/version
curl -fsS --unix-socket $C.sock -H 'Content-Type: application/json' -d '{"metadata":{"name":"proxy"}}' http://localhost/api/v1/namespaces/$NS/configmaps`,
	"raw": `kubectl-1.33 version --client | grep 'v1\.33\.'
echo '{"metadata":{"name":"raw"}}' | kubectl-1.33 --context=$C create --raw=/api/v1/namespaces/$NS/configmaps -f -
kubectl --context=$C -n $NS create configmap doomed
kubectl-1.33 --context=$C delete --raw=/api/v1/namespaces/$NS/configmaps/doomed`,
	"helm": `helm --kube-context=$C -n $NS install one ./one`,
	"python": `/usr/bin/python3 -c "
from kubernetes import client, config
config.load_kube_config(context='$C')
client.CoreV1Api().create_namespaced_config_map('$NS', {'metadata': {'name': 'python'}})"`,
}

// TestClientsOfATeam follows docs/login.md with two clusters, two hosts and an issuer. A person in two
// groups then writes to each cluster with each client, and the audit logs show where that has arrived.
func TestClientsOfATeam(t *testing.T) {
	install(t, "helm")
	old, err := lab.Install(t.Context(), os.Stderr, "kubernetes-client=1.33.4")
	check(t, err)
	provide(t, "kubectl-1.33", filepath.Join(old, "bin", "kubectl"))
	staging, err := lab.Start(t.Context(), lab.Options{Servers: 1, Nodes: 1, AuditLog: true})
	check(t, err)
	t.Cleanup(func() { check(t, staging.Close()) })
	clusters, logs := map[string]*lab.Lab{"prod": cluster, "staging": staging}, map[string]*lab.AuditTail{}

	operator := newShell(t)
	for name, l := range clusters {
		operator.write(name+"-admin.kubeconfig", read(t, l.Kubeconfig()))
		// Both clusters have both namespaces, so a request that goes astray would succeed.
		operator.run(fmt.Sprintf(`for n in prod staging; do kubectl --kubeconfig=%s-admin.kubeconfig create namespace for-$n; done`, name))
		logs[name], err = l.TailAudit()
		check(t, err)
	}
	person := newIssuer(t, `"groups": ["data", "engineering", "others"]`)
	network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250)) // of its own, since the ports are the manual's
	hosts := []string{network + "1", network + "2"}
	commands, login := teamCommands(t, strings.NewReplacer("bastion-1.example.org", hosts[0], "k8s.example.org", hosts[0], "bastion-2.example.org", hosts[1], "https://login.example.org", person.url,
		"--cluster-role=edit", "--cluster-role=cluster-admin")) // no controller fills the lab's role edit

	operator.export("ISSUER_AUTHORITY", cluster.CAFile())
	service := operator.start(twoHosts + commands + "echo the operator is done; wait")
	service.await("the operator is done")
	if n := strings.Count(service.output(), "The running kuberelay has reloaded"); n != 2 {
		t.Errorf("%d hosts got the cluster while they served, want 2:\n%s", n, service)
	}
	for _, host := range hosts {
		awaitReadiness(t, host, "prod", http.StatusOK)
		awaitReadiness(t, host, "staging", http.StatusOK)
	}

	login = strings.Replace(login, "HASH", service.await(`--authority-sha256=(\w+)`), 1)
	if !strings.Contains(service.output(), login) {
		t.Errorf("the operator was not given the manual's command, %s:\n%s", login, service)
	}
	p := person.onTerminal(login)
	p.await(`(?s)` + regexp.QuoteMeta(person.url) + `.*Continue\? `)
	fmt.Fprintln(p.stdin, "y")
	person.browse(p.await(opened), "ann", "", "You are logged in as")
	p.finish(`Your contexts in \S+ prod, staging`)

	person.write("one/Chart.yaml", "{apiVersion: v2, name: one, version: 1.0.0}")
	person.write("one/templates/map.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: helm}}")
	for name := range clusters {
		prelude := fmt.Sprintf("C=%s NS=for-%[1]s\n", name)
		person.run(prelude+"kubectl --context=$C auth whoami", `ann@example\.org`, `\[data engineering system:authenticated\]`)
		for _, script := range writers {
			person.run(prelude + script)
		}
		person.run(prelude + `server=$(kubectl config view --context=$C --minify -o jsonpath={..server})
kubectl --context=$C --server=${server/` + hosts[0] + "/" + hosts[1] + `} -n $NS create configmap second-host
kuberelay doctor --context=$C`)
	}
	for name, log := range logs {
		checkArrivals(t, name, log)
	}

	check(t, staging.Servers[0].Kill())
	for _, host := range hosts {
		awaitReadiness(t, host, "staging", http.StatusServiceUnavailable)
		if code, body := readiness(host, "prod"); code != http.StatusOK {
			t.Errorf("without staging, prod's readiness at %s is %d: %s", host, code, body)
		}
	}
	person.run("kubectl --context=prod -n for-prod create configmap at-night")
}

// teamCommands returns the operator's commands in docs/login.md and docs/clusters.md, at most ten, and the person's one.
func teamCommands(t *testing.T, names *strings.Replacer) (operator, person string) {
	t.Helper()
	var blocks []string
	_, setup, _ := strings.Cut(read(t, "../../../docs/login.md"), "## Set up the first cluster")
	setup, login, _ := strings.Cut(setup, "## Log in\n")
	login, _, _ = strings.Cut(login, "### Share one kubeconfig instead")
	_, add, _ := strings.Cut(read(t, "../../../docs/clusters.md"), "## Add a cluster\n")
	add, _, _ = strings.Cut(add, "### Give users the new context")
	for _, groups := range code.FindAllStringSubmatch(setup+add+login, -1) {
		if groups[1] != "" {
			blocks = append(blocks, names.Replace(strings.ReplaceAll(groups[1], "\\\n", "")))
		}
	}
	operator, person = strings.Join(blocks[:len(blocks)-1], ""), strings.TrimSpace(blocks[len(blocks)-1])
	n := strings.Count(operator, "\n")
	if t.Logf("the operator has %d commands", n); n > 10 || strings.Contains(person, "\n") {
		t.Errorf("want at most ten commands for the operator, and one for the person:\n%s\n%s", operator, person)
	}
	return operator, person
}

// checkArrivals checks that a cluster has got each write that was meant for it, and no request that
// was meant for the other.
func checkArrivals(t *testing.T, name string, log *lab.AuditTail) {
	t.Helper()
	events, err := log.Next()
	check(t, err)
	written, requests := map[string]bool{}, 0
	for _, e := range events {
		if e.ImpersonatedUser == nil || e.ImpersonatedUser.Username != "ann@example.org" {
			continue
		}
		if requests++; strings.Contains(e.RequestURI, "/for-") && !strings.Contains(e.RequestURI, "/for-"+name) {
			t.Errorf("%s has got %s %s", name, e.Verb, e.RequestURI)
		}
		if e.ObjectRef != nil && e.ObjectRef.Resource == "configmaps" && e.ResponseStatus.Code/100 == 2 && e.Verb != "get" {
			written[e.ObjectRef.Name] = e.Verb != "create" || e.ObjectRef.Name != "doomed"
		}
	}
	t.Logf("%s has got %d requests of the person, and writes of %d ConfigMaps", name, requests, len(written))
	for object := range writers {
		if !written[object] {
			t.Errorf("%s has not got the write of %s", name, object)
		}
	}
	if !written["doomed"] || !written["second-host"] {
		t.Errorf("%s has not got the deletion, or the write through the second host: %v", name, written)
	}
}

func readiness(host, cluster string) (code int, body string) {
	answer, err := (&http.Client{Timeout: waitLimit}).Get("http://" + host + ":9801/readyz?cluster=" + cluster)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return answer.StatusCode, string(text)
}

func awaitReadiness(t *testing.T, host, cluster string, want int) {
	t.Helper()
	eventually(t, func() error {
		if code, body := readiness(host, cluster); code != want {
			return fmt.Errorf("the readiness of %s at %s is %d, want %d: %s", cluster, host, code, want, body)
		}
		return nil
	})
}
