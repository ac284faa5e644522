package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// underRun is a `kuberelay run` whose command only waits. The test's own commands get that
// command's environment.
type underRun struct {
	*relay
	kubeconfig string
	env        []string
}

// startRun starts kuberelay run with the administrator's kubeconfig for a server.
func startRun(t *testing.T, server int, flags ...string) *underRun {
	t.Helper()
	args := slices.Concat(
		[]string{"run", "--kubeconfig=" + cluster.KubeconfigFor(server), "--admin-address=127.0.0.1:0", "--log-level=info", "--log-format=json"},
		flags, []string{"--", "sh", "-c", `echo "$KUBECONFIG"; echo "$KUBECACHEDIR"; exec sleep 3600`})
	r := &underRun{relay: launchCommand(t, exec.Command(kuberelay, args...))}
	r.kubeconfig, r.Admin = r.printed(0), r.adminURL()
	r.env = append(os.Environ(), "HOME="+t.TempDir(), "KUBECONFIG="+r.kubeconfig, "KUBECACHEDIR="+r.printed(1))
	r.as = &caller{kubectl: func(ctx context.Context, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, kubectlPath, args...)
		cmd.Env = r.env
		return cmd
	}}
	return r
}

// TestRunOutlivesTheServerInUse kills the server that has the watches of kubectl and of the Python
// client. Both go on, and exec, cp and port-forward work before and after.
func TestRunOutlivesTheServerInUse(t *testing.T) {
	python := pythonWithKubernetes(t)
	restored(t)
	pod := newPod(t)
	spare := cluster.Servers[1:] // the pods' kubelet uses the first server
	r := startRun(t, spare[0].Index, "--discover-servers=false", "--servers="+spare[1].URL())
	r.awaitAllReady(serverIDs()[1:], waitLimit)
	ns := strings.ToLower("run-" + rand.Text())
	r.mustKubectl("", "create", "namespace", ns)

	watch := r.startKubectl("get", "configmaps", "--watch", "--namespace="+ns)
	inPython := *r.relay
	inPython.as = &caller{kubectl: func(ctx context.Context, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, python, append([]string{"testdata/watch.py"}, args...)...)
		cmd.Env = r.env
		return cmd
	}}
	script := inPython.startKubectl(ns, pod)
	script.expect(t, "watching")
	useEverything := func(name string) {
		r.mustKubectl("", "create", "configmap", name, "--namespace="+ns)
		watch.expect(t, name)
		script.expect(t, "exec says "+name)
		checkExec(t, r.relay, pod)
		checkCopy(t, r.relay, pod)
		checkPortForward(t, r.relay, pod)
	}
	useEverything("before")

	victim := r.busiest(2)
	check(t, victim.Kill())
	r.awaitState(victim.Address(), "DOWN", 30*time.Second)
	useEverything("after")

	if got := r.mustKubectl("", "auth", "can-i", "delete", "nodes", "--all-namespaces"); got != "yes\n" {
		t.Errorf("can-i as the administrator: %q", got)
	}
	if _, err := r.kubectl("", "get", "nodes", "--as=nobody"); err == nil || !strings.Contains(err.Error(), `User "nobody" cannot list`) {
		t.Errorf("--as without narrowing: %v, want the cluster's refusal of that user", err)
	}
}

func checkCopy(t *testing.T, r *relay, pod string) {
	t.Helper()
	dir, sent := t.TempDir(), randomBytes(100_000) // commands in pods are processes on this machine
	check(t, os.WriteFile(filepath.Join(dir, "sent"), sent, 0o600))
	r.mustKubectl("", "cp", filepath.Join(dir, "sent"), pod+":"+filepath.Join(dir, "there"))
	r.mustKubectl("", "cp", pod+":"+filepath.Join(dir, "there"), filepath.Join(dir, "back"))
	if got, err := os.ReadFile(filepath.Join(dir, "back")); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes came back, %v, want the %d that were sent", len(got), err, len(sent))
	}
}

func TestRunTellsKubectlWhichFlagRefuses(t *testing.T) {
	pod := newPod(t)
	rules := filepath.Join(t.TempDir(), "rules.yaml")
	check(t, os.WriteFile(rules, []byte(`- {verbs: ["*"], apiGroups: [""], resources: [pods, pods/*, secrets, namespaces]}`), 0o600))
	r := startRun(t, 0, "--read-only", "--only-namespaces=default,kube-p*", "--rules="+rules)
	for command, want := range map[string]string{
		"get pod " + pod + " -o name":                   "pod/" + pod + "\n",
		"get namespaces -o name":                        "namespace/default\nnamespace/kube-public\n",
		"auth can-i list pods":                          "yes\n",
		"auth can-i delete pods":                        "no - kuberelay: --read-only refuses delete on pods",
		"auth can-i get secrets":                        "no - kuberelay: --read-only refuses get on secrets",
		"auth can-i list pods -n kube-system":           "no - kuberelay: --only-namespaces=default,kube-p* refuses list on pods",
		"auth can-i list services":                      "no - kuberelay: --rules=" + rules + " refuses list on services",
		"delete pod " + pod:                             "--read-only refuses delete on pods",
		"delete --dry-run=server pod " + pod:            "--read-only refuses delete on pods",
		"exec " + pod + " -- true":                      "--read-only refuses create on pods/exec",
		"create token default":                          "--read-only refuses create on serviceaccounts/token",
		"get pods --all-namespaces":                     "--only-namespaces=default,kube-p* refuses list on pods",
		"get pods --as=system:admin":                    `may not impersonate the user "system:admin" under --only-namespaces=default,kube-p* --read-only`,
		"get secrets --token=" + cluster.Token("admin"): "You must be logged in",
	} {
		out, err := r.kubectl("", strings.Fields(command)...)
		succeeds := strings.HasSuffix(want, "\n")
		if succeeds && (err != nil || out != want) || !succeeds && (err == nil || !strings.Contains(out+err.Error(), want)) {
			t.Errorf("kubectl %.40s: %q, %v, want %q", command, out, err, want)
		}
	}
	for line := range strings.Lines(r.mustKubectl("", "auth", "can-i", "--list")) {
		if strings.HasPrefix(line, "secrets ") || strings.HasPrefix(line, "*") || strings.Contains(line, "delete") {
			t.Errorf("can-i --list has %q", line)
		}
	}
}

func TestRunCreatesNoNamespaceThatMatchesAPattern(t *testing.T) {
	r := startRun(t, 0, "--only-namespaces=default,kube-p*")
	apply := func(name string) (string, error) {
		return r.kubectl(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"`+name+`"}}`, "apply", "--server-side", "--filename=-")
	}
	if out, err := apply("kube-public"); err != nil {
		t.Errorf("an apply of an existing namespace: %q, %v", out, err)
	}
	if out, err := apply("kube-private"); err == nil || !strings.Contains(err.Error(), "--only-namespaces=default,kube-p*") {
		t.Errorf("an apply of a new namespace: %q, %v, want the flag's refusal", out, err)
	}
	for name, want := range map[string]string{"default": "AlreadyExists", "kube-private": "only one that is named in full"} {
		if out, err := r.kubectl("", "create", "namespace", name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("create namespace %s: %q, %v, want %q", name, out, err, want)
		}
	}
	if out, _ := r.kubectl("", "auth", "can-i", "delete", "nodes"); !strings.HasPrefix(out, "no - ") {
		t.Errorf("can-i delete nodes: %q, want no", out)
	}
}

func TestRunKnowsThatACustomResourceIsClusterWide(t *testing.T) {
	r := startRun(t, 0, "--only-namespaces=default") // before the resource exists
	group := strings.ToLower(rand.Text()) + ".example.org"
	const definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
	check(t, cluster.Create(t.Context(), definitions, map[string]any{
		"metadata": map[string]any{"name": "tenants." + group},
		"spec": map[string]any{
			"group": group, "scope": "Cluster", "names": map[string]any{"plural": "tenants", "kind": "Tenant"},
			"versions": []any{map[string]any{"name": "v1", "served": true, "storage": true, "schema": map[string]any{"openAPIV3Schema": map[string]any{"type": "object"}}}},
		},
	}))
	defer func() { check(t, cluster.Do(t.Context(), "DELETE", definitions+"/tenants."+group, nil, nil)) }()
	for began := time.Now(); ; {
		_, refusal := r.kubectl("", "get", "tenants."+group)
		can, _ := r.kubectl("", "auth", "can-i", "list", "tenants."+group)
		if refusal != nil && strings.Contains(refusal.Error(), "refuses list on tenants."+group+"; kubectl auth can-i") && strings.HasPrefix(can, "no - ") {
			return
		}
		if time.Since(began) > waitLimit { // the API servers publish a new resource within moments
			t.Fatalf("get: %v; can-i: %q; want no advice about --namespace, and no", refusal, can)
		}
	}
}
