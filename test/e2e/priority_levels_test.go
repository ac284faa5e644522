package e2e

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/test/lab"
)

const (
	flowControlPath   = "/apis/flowcontrol.apiserver.k8s.io/v1"
	defaultConfigMaps = "/api/v1/namespaces/default/configmaps"
)

// startLimitedLab starts a cluster whose user "limited" may use the ConfigMaps of the namespace default, and no more.
func startLimitedLab(t *testing.T, options lab.Options) *lab.Lab {
	t.Helper()
	options.Nodes = 1
	options.Users = []lab.User{{Name: "limited"}}
	l, err := lab.Start(t.Context(), options)
	check(t, err)
	t.Cleanup(func() { check(t, l.Close()) })
	const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
	check(t, l.Create(t.Context(), rbac+"/roles", object{
		"metadata": object{"name": "limited"},
		"rules":    []object{{"verbs": []string{"*"}, "apiGroups": []string{""}, "resources": []string{"configmaps"}}},
	}))
	check(t, l.Create(t.Context(), rbac+"/rolebindings", object{
		"metadata": object{"name": "limited"},
		"roleRef":  object{"kind": "Role", "name": "limited"},
		"subjects": []object{{"kind": "User", "name": "limited"}},
	}))
	return l
}

// awaitNewLevel waits until /readyz names another priority level than before change was called.
func awaitNewLevel(t *testing.T, r *relay, change func()) {
	t.Helper()
	level := func() string {
		_, header, _, err := r.request(http.MethodGet, "/readyz", "")
		check(t, err)
		return header.Get("X-Kubernetes-PF-PriorityLevel-UID")
	}
	before := level()
	change()
	r.await("another priority level than "+before, 2*time.Minute, func(map[string]upstream) bool {
		now := level()
		return now != "" && now != before
	})
}

func TestPriorityLevelsTellALimitedUsersClustersApart(t *testing.T) {
	if !longRun {
		t.Skip("starts two more clusters: set KUBERELAY_E2E_LONG=1")
	}
	const name = "api.example"
	prod := startLimitedLab(t, lab.Options{Servers: 2, ExtraServerHosts: func(int) []string { return []string{name} }})
	certificate, key, err := prod.IssueServing("other", name)
	check(t, err)
	other := startLimitedLab(t, lab.Options{Servers: 1, ExtraAPIServerArgs: func(int) []string {
		return []string{
			"--tls-sni-cert-key=" + certificate + "," + key + ":" + name,
			"--token-auth-file=" + filepath.Join(filepath.Dir(prod.CAFile()), "tokens.csv"),
		}
	}})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()

	empty := filepath.Join(t.TempDir(), "kubeconfig")
	check(t, os.WriteFile(empty, nil, 0o600))
	start := func(server string, more ...string) *relay {
		return startRelay(t, append(more, "--kubeconfig="+empty, "--server="+server, "--tls-server-name="+name,
			"--certificate-authority="+prod.CAFile(), "--token="+prod.Token("limited"))...)
	}
	if code, _, body, err := start(other.Servers[0].URL()).request(http.MethodPost, defaultConfigMaps+"?dryRun=All", `{"metadata":{"name":"c"}}`); code != http.StatusCreated {
		t.Fatalf("the other cluster would not accept the user's write anyway: HTTP %d %v %s", code, err, body)
	}
	ids := []string{prod.Servers[0].Address(), prod.Servers[1].Address()}
	r := start(prod.Servers[0].URL(), "--servers="+prod.Servers[1].URL())
	r.awaitAllReady(ids, waitLimit)
	if code, _, _, _ := r.request(http.MethodGet, "/api/v1/namespaces/kube-system", ""); code != http.StatusForbidden {
		t.Fatalf("the user reads kube-system with HTTP %d, want 403", code)
	}

	l := &load{relay: r, namespace: "default", run: "levels", paths: []string{defaultConfigMaps + "?limit=1"}}
	stop := l.begin(20)
	defer stop()
	// Each change is made while one server is down, which then returns with levels that it has never named.
	for i, change := range []func(){
		func() {
			check(t, prod.Do(ctx, http.MethodDelete, flowControlPath+"/prioritylevelconfigurations/exempt", nil, nil))
		},
		func() {
			var schema object
			check(t, prod.Do(ctx, http.MethodGet, flowControlPath+"/flowschemas/probes", nil, &schema))
			schema["metadata"] = object{"name": "probes", "annotations": object{"apf.kubernetes.io/autoupdate-spec": "false"}}
			schema["spec"].(map[string]any)["priorityLevelConfiguration"] = object{"name": "workload-high"}
			check(t, prod.Do(ctx, http.MethodPut, flowControlPath+"/flowschemas/probes", schema, nil))
		},
	} {
		check(t, prod.Servers[i].Term(ctx))
		awaitNewLevel(t, r, change)
		check(t, prod.Servers[i].Start(ctx))
		r.awaitAllReady(ids, time.Minute)
	}
	for _, s := range prod.Servers {
		check(t, s.Restart(ctx))
		r.awaitAllReady(ids, time.Minute)
		l.awaitMore(20)
	}
	stop()
	l.checkReads(t)
	if lost := l.checkCreates(t); lost != 0 {
		t.Errorf("%d creates were lost, want none", lost)
	}
	if strings.Contains(r.log.String(), "another cluster") {
		t.Error("a server was taken for another cluster's")
	}

	// The other cluster takes over an address, either the kubeconfig's or a further one. Then the last server dies.
	for _, ofKubeconfig := range []bool{false, true} {
		address, last := port.Reserve(t), prod.Servers[0]
		door, err := prod.Servers[1].OpenDoor(address)
		check(t, err)
		servers := []string{last.URL(), "https://" + address}
		if ofKubeconfig {
			servers[0], servers[1] = servers[1], servers[0]
		}
		r := start(servers[0], "--servers="+servers[1])
		r.awaitAllReady([]string{last.Address(), address}, waitLimit)
		door.Close()
		door, err = other.Servers[0].OpenDoor(address)
		check(t, err)
		r.await("the address is refused", time.Minute, func(all map[string]upstream) bool {
			return strings.Contains(all[address].Reason, "priority level that this one has never named")
		})
		create := func() int {
			code, _, _, _ := r.request(http.MethodPost, defaultConfigMaps, `{"metadata":{"generateName":"c","labels":{"run":"late"}}}`)
			return code
		}
		if code := create(); code != http.StatusCreated {
			t.Errorf("a write beside the other cluster: HTTP %d, want 201", code)
		}
		check(t, last.Kill())
		r.awaitState(last.Address(), "DOWN", time.Minute)
		if code := create(); code != http.StatusServiceUnavailable {
			t.Errorf("a write while only the other cluster responds: HTTP %d, want 503", code)
		}
		door.Close()
		check(t, last.Start(ctx))
	}
	var list struct{ Items []object }
	check(t, other.Do(ctx, http.MethodGet, defaultConfigMaps+"?labelSelector=run", nil, &list))
	if len(list.Items) != 0 {
		t.Errorf("the other cluster has got %d writes", len(list.Items))
	}
}
