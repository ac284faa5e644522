package e2e

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestServeWithTheRolesThatRBACPrints has a credential without any rights, applies what kuberelay
// rbac prints, and asks the API servers what the credential can do with it. Bob's group may do
// everything, so that only the credential's own rights keep it from anything.
func TestServeWithTheRolesThatRBACPrints(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	check(t, cluster.CreateServiceAccount(ctx, "narrow"))
	token := strings.TrimSpace(asAdmin(t, "", "create", "token", "narrow", "--namespace=default"))
	tokenFile := filepath.Join(t.TempDir(), "token")
	check(t, os.WriteFile(tokenFile, []byte(token), 0o600))
	bob := people(t, "bob")[0]
	s := startServe(t, setup{
		credentials: []string{"{name: narrow, tokenFile: " + tokenFile + "}"},
		clients:     []string{bob.clientWith("narrow", "impersonate: {user: bob, groups: [ops]}, ", "shell")},
	})
	const pods = "/api/v1/namespaces/default/pods"
	if code, _, body, err := s.byToken(bob).request("GET", pods, ""); err != nil || code != http.StatusForbidden {
		t.Fatalf("without roles: HTTP %d %v %s, want 403", code, err, body)
	}

	printed := s.must("rbac", "--probe-subject=User:prober")
	if !strings.Contains(printed, "impersonate-on:user-info:list") || strings.Contains(printed, "WARNING") {
		t.Errorf("not constrained:\n%s", printed)
	}
	asAdmin(t, printed, "apply", "-f", "-")
	for _, server := range cluster.Servers {
		awaitCode(ctx, t, server, token, as{"bob", "ops"}, "GET", "/api/v1/nodes", http.StatusOK)
		awaitCode(ctx, t, server, "", as{"prober", ""}, "GET", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", http.StatusOK)
	}

	t.Run("everything that the policy allows works", func(t *testing.T) {
		r := s.byToken(bob)
		if code, _, body, err := r.request("GET", pods, ""); err != nil || code != http.StatusOK {
			t.Errorf("list pods: HTTP %d %v %s", code, err, body)
		}
		if out := r.mustKubectl("", "auth", "can-i", "list", "pods"); strings.TrimSpace(out) != "yes" {
			t.Errorf("can-i list pods: %q", out)
		}
		// The cluster allows it, and the policy does not.
		if out, err := r.kubectl("", "auth", "can-i", "delete", "nodes"); err == nil || !strings.Contains(out, `no - kuberelay: no rule of policy "shell" allows delete on nodes`) {
			t.Errorf("can-i delete nodes: %q, %v", out, err)
		}
		out := r.mustKubectl("", "auth", "can-i", "--list")
		if !strings.Contains(out, "pods/exec") || !strings.Contains(out, "selfsubjectreviews.authentication.k8s.io") || strings.Contains(out, "delete") || strings.Contains(out, "[*]") {
			t.Errorf("can-i --list:\n%s", out)
		}
		if out := r.mustKubectl("", "auth", "whoami"); !strings.Contains(out, "bob") {
			t.Errorf("whoami says %q", out)
		}
		check(t, cluster.CreatePod(ctx, "narrow"))
		if out := r.mustKubectl("", "exec", "narrow", "--", "echo", "hello"); strings.TrimSpace(out) != "hello" {
			t.Errorf("exec printed %q", out)
		}
	})

	t.Run("the credential can do nothing else", func(t *testing.T) {
		for name, c := range map[string]struct {
			as           as
			method, path string
		}{
			"as another user":                    {as{"alice", "ops"}, "GET", pods},
			"as bob in another group":            {as{"bob", "dev"}, "GET", pods},
			"as bob in system:masters":           {as{"bob", "system:masters"}, "GET", pods},
			"as a node":                          {as{"system:node:n", ""}, "GET", pods},
			"as a service account":               {as{"system:serviceaccount:default:broker", ""}, "GET", pods},
			"as itself":                          {as{}, "GET", pods},
			"what bob may and the policy denies": {as{"bob", "ops"}, "DELETE", "/api/v1/namespaces/default/configmaps/none"},
			"create what bob may":                {as{"bob", "ops"}, "POST", "/api/v1/namespaces/default/configmaps"},
		} {
			if code, body := direct(ctx, t, cluster.Servers[0], token, c.as, c.method, c.path); code != http.StatusForbidden {
				t.Errorf("%s: HTTP %d %s, want 403", name, code, body)
			}
		}
	})

	t.Run("the kubeconfig's user can probe and nothing else", func(t *testing.T) {
		for path, want := range map[string]int{
			"/readyz": 200, "/livez": 200, "/livez/ping": 200, "/api": 200, "/apis": 200,
			"/api/v1/namespaces/kube-system": 200, "/apis/apiregistration.k8s.io/v1/apiservices": 200,
			"/api/v1/namespaces/default": 403, pods: 403,
		} {
			if code, body := direct(ctx, t, cluster.Servers[0], "", as{"prober", ""}, "GET", path); code != want {
				t.Errorf("%s: HTTP %d %s, want %d", path, code, body, want)
			}
		}
	})

	t.Run("the doctor is content with the credential", func(t *testing.T) {
		var report struct {
			Findings []struct{ Of, Check, Verdict, Text string }
		}
		answer := s.operate("doctor", "-o", "json")
		check(t, json.Unmarshal([]byte(answer.stdout), &report))
		found := false
		for _, f := range report.Findings {
			if f.Of == "credential narrow" && f.Check == "impersonation" {
				found = f.Verdict == "ok" && strings.Contains(f.Text, "limited to the verbs")
			}
		}
		if !found {
			t.Errorf("%s%s", answer.stdout, answer.stderr)
		}
	})
}

// TestServeChecksABindingWithThePrintedRoles: kuberelay reads the role that is bound, although the
// policy does not let the client read it.
func TestServeChecksABindingWithThePrintedRoles(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	check(t, cluster.CreateServiceAccount(ctx, "binder"))
	token := strings.TrimSpace(asAdmin(t, "", "create", "token", "binder", "--namespace=default"))
	tokenFile := filepath.Join(t.TempDir(), "token")
	check(t, os.WriteFile(tokenFile, []byte(token), 0o600))
	bob := people(t, "bob")[0]
	s := startServe(t, setup{
		credentials: []string{"{name: binder, tokenFile: " + tokenFile + "}"},
		policies:    []string{"{name: binds, rules: [{verbs: [list, create], apiGroups: [rbac.authorization.k8s.io], resources: [rolebindings], namespaces: [default]}]}"},
		clients:     []string{bob.clientWith("binder", "impersonate: {user: bob, groups: [ops]}, ", "binds")},
	})
	asAdmin(t, "", "create", "clusterrole", "lists-bindings", "--verb=list", "--resource=rolebindings")
	asAdmin(t, s.must("rbac", "--probe-subject=User:prober"), "apply", "-f", "-")
	for _, server := range cluster.Servers {
		for _, path := range []string{"namespaces/default/rolebindings", "clusterroles/lists-bindings"} {
			awaitCode(ctx, t, server, token, as{"bob", "ops"}, "GET", "/apis/rbac.authorization.k8s.io/v1/"+path, http.StatusOK)
		}
	}
	s.byToken(bob).mustKubectl("", "create", "rolebinding", "lists-bindings", "--clusterrole=lists-bindings", "--user=newcomer", "--namespace=default")
}

// asAdmin runs kubectl as the lab's administrator.
func asAdmin(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, kubectlPath, append([]string{"--kubeconfig=" + cluster.Kubeconfig(), "--cache-dir=" + cacheDir}, args...)...)
	cmd.Stdin = strings.NewReader(stdin)
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("kubectl %s: %v: %s\n%s", strings.Join(args, " "), err, errs.String(), stdin)
	}
	return string(out)
}

// as is a user to impersonate, and a group.
type as struct{ user, group string }

// direct sends a request to an API server itself, with a token or else as the administrator.
func direct(ctx context.Context, t *testing.T, s *lab.Server, token string, who as, method, path string) (int, string) {
	t.Helper()
	config := cluster.TLSConfig()
	req, err := http.NewRequestWithContext(ctx, method, s.URL()+path, nil)
	check(t, err)
	if token != "" {
		config.Certificates = nil
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if who.user != "" {
		req.Header.Set("Impersonate-User", who.user)
	}
	if who.group != "" {
		req.Header.Set("Impersonate-Group", who.group)
	}
	resp, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}).Do(req)
	check(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	check(t, err)
	return resp.StatusCode, string(body)
}

// awaitCode waits until a server knows of new roles.
func awaitCode(ctx context.Context, t *testing.T, s *lab.Server, token string, who as, method, path string, want int) {
	t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		code, body := direct(ctx, t, s, token, who, method, path)
		if code == want {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("%s %s: HTTP %d %s, want %d", method, path, code, body, want)
		}
	}
}
