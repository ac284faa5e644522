package e2e

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/test/lab"
)

// runRetrying returns a command that runs kubectl under kuberelay run --retry-writes.
func runRetrying(t *testing.T, flags []string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), kuberelay, "run", "--retry-writes")
	cmd.Args = append(append(append(cmd.Args, flags...), "--", kubectlPath), args...)
	cmd.Env = append(os.Environ(), "KUBECONFIG=", "HOME="+cacheDir, "XDG_CACHE_HOME="+t.TempDir())
	return cmd
}

// lossyFront returns the flags for a gateway to the cluster. It sends no response if loses returns true.
func lossyFront(t *testing.T, direct *relay, loses func(r *http.Request, process func()) bool) []string {
	target, err := url.Parse(direct.URL)
	check(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	lossy := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if loses(r, func() { forward.ServeHTTP(httptest.NewRecorder(), r) }) {
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r)
	}))
	certFile, keyFile, err := listenerCertificate()
	check(t, err)
	certificate, err := tls.LoadX509KeyPair(certFile, keyFile)
	check(t, err)
	lossy.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2", "http/1.1"}}
	lossy.StartTLS()
	return []string{"--kubeconfig=" + kubeconfigAt(t, lossy.Listener.Addr().String()), "--discover-servers=false"}
}

// TestRetryWritesOfEachKind loses one response of each command, before or after a real API server has processed
// the write.
func TestRetryWritesOfEachKind(t *testing.T) {
	direct := frontAll(t)
	var lose, process atomic.Bool
	flags := lossyFront(t, direct, func(r *http.Request, send func()) bool {
		lost := r.Method != http.MethodGet && strings.Contains(r.URL.Path, "/namespaces/") && lose.Swap(false)
		if lost && process.Load() {
			send()
		}
		return lost
	})
	namespace := direct.namespace()
	run := func(processed bool, flag, command string) (string, error) {
		lose.Store(true)
		process.Store(processed)
		cmd := runRetrying(t, append(flags, flag), append(strings.Fields(command), "-n", namespace)...)
		cmd.Stdin = strings.NewReader(fmt.Sprintf(
			"apiVersion: v1\nkind: Service\nmetadata: {name: s-%t}\nspec: {ports: [{port: 80}]}", processed))
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	for _, command := range []string{
		"create secret generic NAME --from-literal=a=b", "apply --validate=false -f -", "label secret NAME a=b",
		"apply --validate=false --server-side -f -", "delete secret NAME",
	} {
		if strings.HasPrefix(command, "delete") {
			check(t, pauseFor(t.Context(), 2*time.Second)) // a younger object could be a successor
		}
		for _, processed := range []bool{false, true} {
			command := strings.Replace(command, "NAME", fmt.Sprint("s-", processed), 1)
			if out, err := run(processed, "--only-namespaces="+namespace, command); err != nil || !strings.Contains(out, "was lost") {
				t.Errorf("kubectl %s, processed: %t: want success and a warning: %v\n%s", command, processed, err, out)
			}
		}
	}
	if got := direct.mustKubectl("", "get", "secrets,services", "-oname", "-n", namespace); got != "service/s-false\nservice/s-true\n" {
		t.Errorf("the cluster has %q, want only the two Services", got)
	}

	rules := filepath.Join(t.TempDir(), "rules.yaml")
	check(t, os.WriteFile(rules, []byte(`[{verbs: [create], apiGroups: [""], resources: [secrets]}]`), 0o600))
	if out, err := run(true, "--rules="+rules, "create secret generic hidden"); err == nil || !strings.Contains(out, "could not confirm") {
		t.Errorf("a create whose object the policy hides: want a failure: %v\n%s", err, out)
	}
	// kubectl sends this in protobuf, and its defaults need a dry run.
	for verb, confirmed := range map[string]bool{"update": true, "list": false} {
		check(t, os.WriteFile(rules, []byte(`[{verbs: [create, get, `+verb+`], apiGroups: [apps], resources: [deployments]}]`), 0o600))
		if out, err := run(true, "--rules="+rules, "create deployment --image=app "+verb); (err == nil) != confirmed || !strings.Contains(out, "was lost") {
			t.Errorf("with the permission to %s, want success: %t: %v\n%s", verb, confirmed, err, out)
		}
	}
}

// TestRetryWritesConfirmsOnlyTheSameObject loses a create, while the cluster stores it or another of its name.
func TestRetryWritesConfirmsOnlyTheSameObject(t *testing.T) {
	direct := frontAll(t)
	owner := newTenant(t.Context(), t)
	widgets := defineWidgets(t.Context(), t, owner)
	var instead atomic.Pointer[string]
	r := startRelay(t, append(lossyFront(t, direct, func(r *http.Request, _ func()) bool {
		if r.Method != http.MethodPost || !strings.Contains(r.URL.Path, "/namespaces/") || instead.Load() == nil {
			return false
		}
		if code, _, body, err := direct.request("POST", r.URL.Path, *instead.Swap(nil)); code != http.StatusCreated {
			t.Errorf("nothing was stored: %d %v %s", code, err, body)
		}
		return true
	}), "--retry-writes")...)
	in := "/v1/namespaces/" + direct.namespace()
	deployments, configMaps := "/apis/apps"+in+"/deployments", "/api"+in+"/configmaps"
	widget := `"apiVersion":"` + owner.namespace + `.example.org/v1","kind":"Widget",`
	for n, covered, began := 0, false, time.Now(); !covered; n++ { // until kuberelay has listed the APIServices
		body := fmt.Sprintf(`{%s"metadata":{"name":"w%d"}}`, widget, n)
		instead.Store(&body)
		code, _, _, err := r.request("POST", widgets, body)
		if covered = code == http.StatusCreated; !covered && time.Since(began) > waitLimit {
			t.Fatalf("a custom resource is not retried: %d %v", code, err)
		}
	}
	container := func(fields string) string {
		return `"spec":{"selector":{"matchLabels":{"a":"b"}},"template":{"metadata":{"labels":{"a":"b"}},` +
			`"spec":{"containers":[{"name":"c","image":"app",` + fields + `}]}}}`
	}
	for name, test := range map[string]struct{ path, sent, other string }{
		"zero-values":     {deployments, container(`"tty":false,"env":[{"name":"A","value":""}]`), ""},
		"quantities":      {deployments, container(`"resources":{"requests":{"cpu":0.5},"limits":{"cpu":"1000m"}}`), ""},
		"string-data":     {"/api" + in + "/secrets", `"stringData":{"a":"` + strings.Repeat("b", 100_000) + `"}`, ""},
		"allocated-ip":    {"/api" + in + "/services", `"spec":{"clusterIP":"","ports":[{"port":80}]}`, ""},
		"needs-a-version": {"/apis/policy" + in + "/poddisruptionbudgets", `"status":{"expectedPods":1}`, ""},
		"pruned-field":    {widgets, widget + `"unknown":1,"status":"mine"`, ""},
		"other-status":    {widgets, widget + `"status":"mine"`, widget + `"status":"theirs"`},
		"other-text":      {configMaps, `"data":{"a":"1000m"}`, `"data":{"a":"1"}`},
		"other-keys":      {configMaps, `"data":{"a":"b","c":""}`, `"data":{"a":"b"}`},
		"other-user":      {deployments, container(`"securityContext":{"runAsUser":0}`), container(`"securityContext":{}`)},
	} {
		object := func(fields string) string { return `{"metadata":{"name":"` + name + `"},` + fields + `}` }
		stored, want := test.sent, http.StatusCreated
		if test.other != "" {
			stored, want = test.other, http.StatusBadGateway
		}
		instead.Store(new(object(stored)))
		code, header, body, err := r.request("POST", test.path, object(test.sent))
		if code != want || !strings.Contains(header.Get("Warning"), "was lost") {
			t.Errorf("%s: %d %v %v %.300s, want %d after a lost response", name, code, err, header["Warning"], body, want)
		}
	}
	if got := direct.mustKubectl("", "get", "--raw="+configMaps+"/other-text"); strings.Contains(got, "1000m") {
		t.Errorf("the dry run has changed the object: %s", got)
	}
}

// TestRetryWritesAfterACrash kills the API server, or leaves it frozen, while it has a write of each proxy.
func TestRetryWritesAfterACrash(t *testing.T) {
	for _, fault := range sized([]string{"killed"}, []string{"killed", "frozen"}) {
		t.Run(fault, func(t *testing.T) {
			restored(t)
			bob := people(t, "bob")[0]
			victim := startServe(t, setup{clients: []string{bob.client("all")}}).byToken(bob).bound()
			ways := map[string]*relay{
				"directly":       startRelay(t, "--retry-writes", "--kubeconfig="+cluster.KubeconfigFor(victim.Index)),
				"through a host": startRelay(t, "--retry-writes", "--kubeconfig="+filepath.Join(bob.home, "token.kubeconfig")),
			}
			ways["directly"].awaitAllReady(serverIDs(), waitLimit)
			if fault == "killed" { // the load balancer closes no connection by itself
				ways["behind a load balancer"] = startRelay(t,
					"--retry-writes", "--discover-servers=false", "--kubeconfig="+kubeconfigAt(t, balancerFor(t, victim)))
			}
			paths := map[*relay]string{}
			for _, r := range ways {
				paths[r] = "/api/v1/namespaces/" + r.namespace() + "/configmaps"
			}
			check(t, victim.Stop())
			var writes sync.WaitGroup
			for name, r := range ways {
				writes.Go(func() {
					code, header, body, err := r.request("POST", paths[r], `{"metadata":{"name":"a"}}`)
					if code != http.StatusCreated || !strings.Contains(header.Get("Warning"), "was lost") {
						t.Errorf("%s: %d %v %v %s, want 201 after a lost response", name, code, err, header["Warning"], body)
					}
				})
			}
			if fault == "killed" {
				check(t, pauseFor(t.Context(), 2*time.Second)) // a frozen server cannot say that the writes have arrived
				check(t, victim.Kill())
			}
			writes.Wait()
		})
	}
}

// balancerFor returns the address of a load balancer that uses a server until it is dead, and then the next.
func balancerFor(t *testing.T, first *lab.Server) string {
	address, err := launch.FreeAddress("127.0.0.1:0")
	check(t, err)
	closeBalancer, err := lab.OpenBalancer(address, func() *lab.Server {
		if first.State() != lab.Dead {
			return first
		}
		return cluster.Servers[(first.Index+1)%len(cluster.Servers)]
	})
	check(t, err)
	t.Cleanup(closeBalancer)
	return address
}
