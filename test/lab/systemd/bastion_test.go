package systemd

import (
	"fmt"
	"strings"
	"testing"
)

// A company's bastion has its users in a directory, and systemd holds its sockets. Each step
// continues from the previous one.
func TestABastionWithADirectory(t *testing.T) {
	h := boot(t, 1)
	h.install(t)
	h.installDirectory()
	h.becomeAdministrator()
	h.run(`kuberelay init --kubeconfig=admin.kubeconfig --service-account=kube-system/bastion --users='CORP.example\Ann' --policy=everything --cluster-role=cluster-admin > roles.yaml`)
	h.run("kubectl --kubeconfig=admin.kubeconfig apply -f roles.yaml && systemctl enable --now kuberelay")
	h.follow(recipe(t, "install.md", "Socket activation")...)
	h.awaitReady()

	restartDuringApply(h)
	namesInAnySpelling(h)
	directoryDownAtBoot(h)
	removedUser(h)
	namedSockets(h)
}

// asUser begins a command that runs with a user's ID, whether or not the system knows the user.
func asUser(uid int) string {
	return fmt.Sprintf("setpriv --reuid=%d --regid=30000 --clear-groups env HOME=/tmp/%[1]d KUBECONFIG=/etc/kuberelay/kubeconfig ", uid)
}

// wantAccess checks the statuses of a user's write and read, as in "403 200".
func (h *host) wantAccess(when string, uid int, want string) {
	h.t.Helper()
	curl := asUser(uid) + "curl -s -o /dev/null -w '%{http_code} ' http://127.0.0.1:8001/api/v1/namespaces/bastion/configmaps"
	if got := h.run(curl + ` -H 'Content-Type: application/json' -d '{"metadata":{"generateName":"a"}}'; ` + curl); got != want {
		h.t.Errorf("%s, a write and a read of uid %d get %s, want %s", when, uid, got, want)
	}
}

func restartDuringApply(h *host) {
	const objects = 400
	var manifest strings.Builder
	for i := range objects {
		fmt.Fprintf(&manifest, "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: c%d, namespace: bastion}\n", i)
	}
	h.write("/objects.yaml", manifest.String(), 0o644, "root:")
	h.run(asUser(ann) + "kubectl create namespace bastion")
	out, err := h.try(asUser(ann) + `kubectl apply -f /objects.yaml >/applied 2>&1 &
until grep -qs c20 /applied || ! kill -0 $!; do sleep 0.01; done
systemctl restart kuberelay && grep -c created /applied >/before; wait $!; status=$?; cat /applied; exit $status`)
	if created := strings.Count(out, " created"); err != nil || created != objects {
		h.t.Errorf("kubectl has created %d of %d objects: %v\n%s", created, objects, err, h.run("sed /created/d /applied"))
	}
	before := h.run("cat /before")
	if h.t.Logf("the restart was over after %s of %d objects", before, objects); before == fmt.Sprint(objects) {
		h.t.Error("kubectl had ended before the restart")
	}
	h.run(`grep -q '"code":201' /var/log/kuberelay/audit.jsonl && ! grep '"code":401' /var/log/kuberelay/audit.jsonl`)
	if key := h.run("stat -c '%U %a' /run/kuberelay/credential.key"); key != "kuberelay 600" {
		h.t.Errorf("the signing key has the owner and mode %s", key)
	}
}

const directoryClients = `
- {name: reads, rules: [{verbs: [get, list, watch], apiGroups: ["*"], resources: ["*"]}, {verbs: [get], nonResourceURLs: ["*"]}]}
clients:
- name: carl
  match: [{unixUser: Carl@CORP.example}]
  grants: [{cluster: prod, credential: prod, policy: reads, impersonate: {user: carl, groups: [staff]}}]
- name: contractors
  match: [{unixGroup: Contractors@corp.example}, {unixGroup: Contarctors@corp.example}]
  people: {}
  grants: [{cluster: prod, credential: prod, policy: reads, impersonate: {user: "{person}", groups: [staff]}}]
- name: engineering
  match: [{unixGroup: 'corp.example\ENGINEERING'}]
  people: {}
  grants: [{cluster: prod, credential: prod, policy: everything, impersonate: {user: "{person}", groups: [staff], groupsFrom: {allow: [team-199@corp.example]}}}]
`

func namesInAnySpelling(h *host) {
	h.write(configFile, strings.Replace(h.run("cat "+configFile), "\nclients:\n", directoryClients, 1)+"\n", 0o644, "root:")
	h.run(`export KUBECONFIG=admin.kubeconfig; kuberelay rbac | kubectl apply -f - &&
kubectl create rolebinding staff --namespace=bastion --clusterrole=cluster-admin --group=staff && kuberelay reload`)
	for _, command := range []string{"kuberelay check", "kuberelay doctor"} {
		if out, _ := h.try(command); strings.Count(out, "unixGroup") != 1 || !strings.Contains(out, "Contarctors") {
			h.t.Errorf("%s should warn of the mistyped group alone:\n%s", command, out)
		}
	}
	h.wantAccess("with a client of his own", carl, "403 200")
	h.wantAccess("as a contractor", dora, "403 200")
	h.wantAccess("in many groups", emil, "201 200")
	h.awaitOutput(asUser(emil)+"kubectl auth whoami", "team-199@corp.example")
	h.run(`kuberelay revoke 'CORP.example\EMIL' && kuberelay revoke CARL@corp.example`)
	h.wantAccess("revoked in another spelling", emil, "401 401")
	h.run("kuberelay revoke --lift Emil@Corp.Example")
	h.wantAccess("after the revocation was lifted", emil, "201 200")
}

func directoryDownAtBoot(h *host) {
	h.run("systemctl stop sssd && rm /var/lib/sss/db/*")
	h.powerOff()
	h.powerOn()
	h.awaitReady()
	h.awaitOutput("journalctl --no-pager --boot --unit=kuberelay | tail -n 50", "cannot be authenticated by unixUser")
	h.wantAccess("while the directory is down", emil, "401 401")
	h.startDirectory()
	h.wantAccess("revoked, once the directory is up", carl, "401 401")
	h.wantAccess("as a contractor, once the directory is up", dora, "403 200")
	h.wantAccess("once the directory is up", ann, "201 200")
}

func removedUser(h *host) {
	h.wantAccess("before her account is deleted", fay, "201 200")
	h.run("ldapdelete -x -H ldap://127.0.0.1 -D cn=admin,dc=corp -w secret uid=Fay,dc=corp")
	h.awaitOutput("getent passwd fay@corp.example || echo deleted", "deleted")
	h.wantAccess("as in an outage", fay, "201 200")
	if out, err := h.try(`kuberelay revoke 'corp.example\fay'`); err == nil {
		h.t.Errorf("a spelling that cannot be resolved was accepted: %s", out)
	}
	h.run("kuberelay revoke fay@corp.example")
	h.wantAccess("deleted and revoked", fay, "401 401")
}

// namedSockets checks the commands while only systemd knows where the listeners are.
func namedSockets(h *host) {
	h.run("systemctl stop kuberelay")
	h.awaitOutput("kuberelay doctor", "a socket unit holds 127.0.0.1:8443")
	h.run(`sed -i 's|127.0.0.1:8001|systemd:kuberelay.socket|; s|127.0.0.1:8443|systemd:kuberelay-tls.socket|; s|"unix://[^"]*", socketMode: "0666"|"systemd:kuberelay-api.socket"|' ` + configFile)
	for range 2 { // the first request starts the service
		h.run("kuberelay kubeconfig --listener=kubectl | diff - /etc/kuberelay/kubeconfig")
		h.run(asUser(ann) + "kubectl get namespace bastion")
	}
}
