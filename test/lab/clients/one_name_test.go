package clients

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/user"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/port"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestClientsOfATeamBehindOneName follows docs/login.md and docs/one-name.md, with HAProxy and nginx
// at the shared name. Each of the two hosts is stopped in turn.
func TestClientsOfATeamBehindOneName(t *testing.T) {
	long(t)
	staging, err := lab.Start(t.Context(), lab.Options{Servers: 1, Nodes: 1})
	check(t, err)
	t.Cleanup(func() { check(t, staging.Close()) })
	check(t, staging.CreatePod(t.Context(), "only-in-staging"))
	operator, person := newShell(t), newIssuer(t, `"groups": ["engineering"]`)
	operator.write("prod-admin.kubeconfig", read(t, cluster.Kubeconfig()))
	operator.write("staging-admin.kubeconfig", read(t, staging.Kubeconfig()))
	operator.export("ISSUER_AUTHORITY", cluster.CAFile())

	// The person calls from 127.0.0.1, and the balancers from the shared name's address.
	network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250))
	hosts, shared := map[string]string{"one": network + "1", "two": network + "2"}, network+"9"
	cert, key, err := cluster.IssueServing("ingress", shared)
	check(t, err)
	names := strings.NewReplacer("bastion-1.example.org", hosts["one"], "bastion-2.example.org", hosts["two"], "https://login.example.org", person.url,
		"proxy_ssl_name k8s.example.org", "proxy_bind "+shared+"; proxy_ssl_name localhost", // nginx verifies no IP address
		"k8s.example.org:443", shared+":4443", "k8s.example.org", shared, "10.1.0.9", shared, "check port", "source "+shared+" check port",
		"/etc/kuberelay", operator.path("one"), "ingress.crt", cert, "ingress.key", key,
		"--policy=everything", "--policy=everything --metrics-address="+hosts["one"]+":9802", "--cluster-role=edit", "--cluster-role=cluster-admin")
	page := func(words string) string { return names.Replace(recipeIn(t, "one-name.md", words)) }
	commands, login := teamCommands(t, names)
	first, rest, _ := strings.Cut(commands, "systemctl enable")
	operator.write("ingress.yaml", strings.TrimPrefix(page("name: ingress"), "listeners:\n"))
	edit := `sed -i -e '/^listeners:/r ingress.yaml' -e '/^  advertiseURL:/a\  ` + page("proxyProtocol: {") + "' one/config.yaml\n"
	service := operator.start(twoHosts + first + edit + "systemctl enable" + rest + "echo the operator is done; wait")
	service.await("the operator is done")
	login = strings.Replace(login, "HASH", service.await(`--authority-sha256=(\w+)`), 1)
	if strings.Count(service.output(), login) != 2 {
		t.Errorf("init and clusters add have not both printed the manual's command, %s:\n%s", login, service)
	}
	for _, host := range hosts {
		awaitReadiness(t, host, "staging", http.StatusOK)
	}

	operator.write("haproxy.cfg", page("listen prod")+strings.NewReplacer("prod", "staging", ":8443", ":8444").Replace(page("listen prod")))
	operator.write("nginx.conf", "daemon off; master_process off; pid nginx.pid; events {} http { access_log off; client_body_temp_path temp; proxy_temp_path temp; "+
		"fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;\n"+page("upstream kuberelay")+"}")
	operator.start("PATH=$PATH:/usr/sbin; haproxy -db -f haproxy.cfg & nginx -e stderr -p $PWD -c nginx.conf & wait -n").until(func() error {
		return operator.start("for p in 8443 8444 4443; do curl -ks https://" + shared + ":$p; done").wait(waitLimit)
	})

	p := person.onTerminal("KUBECONFIG=haproxy " + login + " --issuer=" + person.url + " --client-id=kuberelay")
	person.browse(p.await(opened), "ann", "", "You are logged in as")
	outputs := p.finish(`Your contexts in \S+ prod, staging`)
	person.export("SSL_CERT_FILE", cluster.CAFile()) // as if the ingress had a public certificate
	confirmed := " --issuer=" + person.url + " --client-id=kuberelay"
	outputs += person.run("KUBECONFIG=nginx kuberelay login https://"+shared+":4443"+confirmed, `Your contexts in \S+ prod, staging`)
	outputs += person.run("KUBECONFIG=moved "+strings.Replace(login, shared, hosts["one"], 1)+confirmed+"; grep server: moved", shared+":8443/clusters/prod", shared+":8444/clusters/staging")
	person.write("printed", operator.run("kuberelay kubeconfig --config=one/config.yaml --listener=ingress --certificate-authority="+cluster.CAFile()))
	if strings.Contains(outputs, "warning") {
		t.Errorf("a login has warned:\n%s", outputs)
	}
	person.run("! KUBECONFIG=nginx kubectl --server=https://"+shared+":4443 create --raw=/api/v1/namespaces/default/configmaps -f - <<<{}", "/clusters/")
	for _, way := range []string{"haproxy", "nginx"} {
		person.run("export KUBECONFIG="+way+`
kubectl exec web -- echo a shell works
kuberelay run --context=staging -- kubectl get pods
kuberelay doctor`, "a shell works", "only-in-staging")
		person.start("KUBECONFIG=" + way + " kubectl get pod web --watch --output-watch-events").await("ADDED")
	}

	for stopped, other := range map[string]string{"one": "two", "two": "one"} {
		operator.run(fmt.Sprintf("pid=$(cat %s.pid); kill $pid; while kill -0 $pid; do sleep 0.1; done", stopped))
		for _, way := range []string{"haproxy", "nginx", "printed"} {
			mark := way + "-without-" + stopped
			person.run("export KUBECONFIG=" + way + `
for i in 1 2 3; do kubectl --context=prod get pod web; kubectl --context=staging get pod only-in-staging; done
kubectl --context=prod create configmap ` + mark + `
kubectl --context=prod get configmap ` + mark)
			want := `"sourceIPs":\["127\.0\.0\.1"\]`
			if way != "haproxy" {
				want = `"sourceIPs":\["` + shared + `"\].*"kuberelay/unverified-forwarded-for":"127\.0\.0\.1"`
			}
			operator.run("grep "+mark+" "+other+"/audit.jsonl", want)
		}
		operator.start("exec kuberelay serve --config=" + stopped + "/config.yaml").await("Serving kubectl")
		awaitReadiness(t, hosts[stopped], "staging", http.StatusOK)
		for _, port := range []string{"8443", "8444", "4443"} { // until the balancers use the host again
			eventually(t, func() error {
				return operator.start("curl -ks https://" + shared + ":" + port + "/back-at-" + port + "; grep back-at-" + port + " " + stopped + "/audit.jsonl").wait(waitLimit)
			})
		}
	}
}

// TestClientThroughSSH follows docs/one-name.md with OpenSSH. Root logs in as another user.
func TestClientThroughSSH(t *testing.T) {
	long(t)
	who, err := user.Current()
	if os.Getuid() == 0 {
		who, err = user.Lookup("daemon")
		check(t, os.MkdirAll("/run/sshd", 0o755))
	}
	check(t, err)
	r := newRelay(t, "")
	r.write("prod.token", brokerToken)
	r.write("config.yaml", fmt.Sprintf(`{apiVersion: kuberelay/v1alpha1, kind: Configuration, clusters: [{name: prod, kubeconfig: {path: %q}}], credentials: [{name: prod, tokenFile: %q}],
policies: [{name: all, rules: [{verbs: [get, list], apiGroups: [""], resources: [pods]}, {verbs: [get], nonResourceURLs: ["*"]}]}],
clients: [{name: sam, match: [{unixUser: %q}], grants: [{cluster: prod, credential: prod, policy: all, impersonate: {user: sam, groups: [ops]}}]}],
listeners: [{name: curl, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [uid]}]}`, cluster.KubeconfigFor(upstreams[0].Index), r.path("prod.token"), who.Username))
	address := r.start("kuberelay serve --config=config.yaml").await(`Serving curl on (\S+)\n`)
	r.run("ssh-keygen -q -t ed25519 -N '' -f key")
	r.write("sshd_config", fmt.Sprintf("HostKey %s\nAuthorizedKeysCommand /usr/bin/echo %sAuthorizedKeysCommandUser %s\n", r.path("key"), read(t, r.path("key.pub")), who.Username))
	r.write("ssh_config", fmt.Sprintf("User %s\nIdentityFile %s\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nExitOnForwardFailure yes\n"+
		"ControlMaster yes\nControlPath %s\nProxyCommand /usr/sbin/sshd -i -e -f %s\n", who.Username, r.path("key"), r.path("master"), r.path("sshd_config")))
	r.write("relay.kubeconfig", "")
	r.run(`ssh() { command ssh -F ssh_config "$@"; }; trap 'ssh -o ControlMaster=no -O exit bastion' EXIT`+"\n"+
		strings.NewReplacer("127.0.0.1:8001", address, "8011", strings.TrimPrefix(port.Reserve(t), "127.0.0.1:")).Replace(recipeIn(t, "one-name.md", "ssh -fN")), `web +1/1`)
}
