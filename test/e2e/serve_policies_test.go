package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestServePoliciesOfTheDocumentation has the policies of docs/policies.md, and
// credentials with the roles that kuberelay rbac prints for them. Everything
// that the cluster can be asked for is asked for, by each client and with its
// credential alone. All users are the cluster's administrators, so that only
// policies and credentials keep them from anything.
func TestServePoliciesOfTheDocumentation(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	issuer := startIssuer(t)
	all := people(t, "alice", "bob", "engineering")
	var credentials, clients []string
	tokens := make(map[string]string)
	for _, p := range all {
		check(t, cluster.CreateServiceAccount(ctx, "for-"+p.name))
		tokens[p.name] = strings.TrimSpace(asAdmin(t, "", "create", "token", "for-"+p.name, "--namespace=default"))
		file := filepath.Join(t.TempDir(), "token")
		check(t, os.WriteFile(file, []byte(tokens[p.name]), 0o600))
		credentials = append(credentials, fmt.Sprintf("{name: for-%s, tokenFile: %s}", p.name, file))
		policy, impersonate := "read-only", fmt.Sprintf("impersonate: {user: %s, groups: [ops]}, ", p.name)
		if p.name == "bob" {
			policy = "everything"
		}
		if p.name != "engineering" {
			clients = append(clients, p.clientWith("for-"+p.name, impersonate, policy))
			continue
		}
		impersonate = `impersonate: {user: "{person}", groups: [ops]}, `
		match := fmt.Sprintf("{oidc: {issuer: %q, caFile: %s, audience: kuberelay, claim: groups, value: engineering}}", issuer.URL, issuer.caFile)
		clients = append(clients, strings.Replace(p.clientWith("for-"+p.name, impersonate, policy, "people: {claim: email}"), p.match(), match, 1))
		p.token = issuer.token(t, issuer.key, func(c map[string]any) { c["groups"] = []string{"engineering"} })
	}
	s := startServe(t, setup{
		credentials: credentials, clients: clients, policies: documentedPolicies(t),
		listeners: []string{fmt.Sprintf(
			`{name: team, address: "127.0.0.1:0", mode: shared, cluster: lab, tls: %s, identify: [bearer, oidc]}`, servingTLS(t))},
	})
	printed := s.must("rbac", "--probe-subject=User:prober")
	if strings.Count(printed, "WARNING") != 1 || !strings.Contains(printed, "WARNING: anyone who has credential for-engineering") {
		t.Errorf("want constrained impersonation, with a warning only about people:\n%s", printed)
	}
	asAdmin(t, printed, "apply", "-f", "-")

	requests := everyRequest(ctx, t)
	users := map[string]as{"alice": {"alice", "ops"}, "bob": {"bob", "ops"}, "engineering": {"alice@example.org", "ops"}}
	for _, p := range all {
		for _, server := range cluster.Servers {
			awaitCode(ctx, t, server, tokens[p.name], users[p.name], "GET", "/api/v1/namespaces/default/pods", http.StatusOK)
		}
		allowed := readOnly
		if p.name == "bob" {
			allowed = func(asked) bool { return true }
		}
		r, count := s.byToken(p), 0
		anonymous := r.as.http
		for _, q := range requests {
			if allowed(q) {
				count++
			}
		}
		t.Logf("%s: %d of %d kinds of requests are allowed", p.name, count, len(requests))
		atOnce(t, len(requests), func(i int) error {
			q := requests[i]
			through, err := q.ask(ctx, r.URL, r.do)
			if err != nil {
				return err
			}
			alone, err := q.ask(ctx, cluster.Servers[i%len(cluster.Servers)].URL(), func(r *http.Request) (*http.Response, error) {
				r.Header.Set("Authorization", "Bearer "+tokens[p.name])
				r.Header.Set("Impersonate-User", users[p.name].user)
				r.Header.Set("Impersonate-Group", users[p.name].group)
				return anonymous.Do(r)
			})
			if err != nil {
				return err
			}
			if want := allowed(q); through != http.StatusForbidden != want || alone != http.StatusForbidden != want {
				t.Errorf("%s: %s %s %s: HTTP %d through kuberelay and %d with the credential alone; allowed: %t", p.name, q.verb, q.resource, q.path, through, alone, want)
			}
			return nil
		})
		for name, who := range map[string]as{"as a node": {"system:node:n", ""}, "in system:masters": {users[p.name].user, "system:masters"}, "as itself": {}} {
			if code, body := direct(ctx, t, cluster.Servers[0], tokens[p.name], who, "GET", "/api/v1/namespaces/default/pods"); code != http.StatusForbidden {
				t.Errorf("%s's credential %s: HTTP %d %s, want 403", p.name, name, code, body)
			}
		}
	}
}

// documentedPolicies returns the policies of the configuration in docs/policies.md.
func documentedPolicies(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", "policies.md"))
	check(t, err)
	_, rest, begins := strings.Cut(string(text), "\npolicies:")
	section, _, ends := strings.Cut(rest, "\n\nclients:\n")
	policies := strings.Split(section, "\n- name: ")[1:]
	if !begins || !ends || len(policies) != 2 {
		t.Fatalf("docs/policies.md has no two policies before its clients: %q", section)
	}
	for i := range policies {
		policies[i] = "name: " + policies[i]
	}
	return policies
}

// readOnly is what the policy read-only allows, and the questions about one's
// own rights, which need no rule.
func readOnly(q asked) bool {
	switch {
	case q.resource == "":
		return q.path != "/metrics" && q.path != "/logs"
	case strings.HasPrefix(q.resource, "selfsubject"):
		return true
	}
	return slices.Contains([]string{"get", "list", "watch"}, q.verb) && slices.Contains([]string{
		"pods", "pods/log", "services", "deployments.apps", "jobs.batch",
	}, q.resource)
}

// asked is a harmless request for one verb and resource.
type asked struct {
	verb, resource string // RESOURCE.GROUP; "": the path is none of a resource
	method, path   string
}

// everyRequest returns one request for each verb of each resource that the
// cluster has, and for other paths.
func everyRequest(ctx context.Context, t *testing.T) (all []asked) {
	t.Helper()
	for _, path := range []string{"/version", "/healthz", "/livez", "/readyz", "/metrics", "/logs", "/api", "/api/v1", "/apis", "/apis/apps/v1", "/openapi/v3"} {
		all = append(all, asked{verb: "get", method: http.MethodGet, path: path})
	}
	var groups metav1.APIGroupList
	check(t, cluster.Do(ctx, http.MethodGet, "/apis", nil, &groups))
	versions := map[string]string{"/api/v1": ""}
	for _, g := range groups.Groups {
		versions["/apis/"+g.PreferredVersion.GroupVersion] = "." + g.Name
	}
	for version, group := range versions {
		var list metav1.APIResourceList
		check(t, cluster.Do(ctx, http.MethodGet, version, nil, &list))
		for _, r := range list.APIResources {
			parent, sub, _ := strings.Cut(r.Name, "/")
			base, name := version, "/none"
			if r.Namespaced {
				base += "/namespaces/default"
			}
			if base += "/" + parent; sub != "" {
				name += "/" + sub
			}
			for _, verb := range r.Verbs {
				q := asked{verb: verb, resource: r.Name + group}
				switch verb {
				case "get":
					q.method, q.path = http.MethodGet, base+name
				case "list":
					q.method, q.path = http.MethodGet, base+"?limit=1"
				case "watch":
					q.method, q.path = http.MethodGet, base+"?watch=1&timeoutSeconds=1"
				case "update":
					q.method, q.path = http.MethodPut, base+name
				case "patch":
					q.method, q.path = http.MethodPatch, base+name
				case "delete":
					q.method, q.path = http.MethodDelete, base+name
				case "deletecollection":
					q.method, q.path = http.MethodDelete, base+"?dryRun=All&labelSelector=none%3Dnone"
				case "create":
					q.method, q.path = http.MethodPost, base
					if sub != "" {
						q.path += name
					}
				default:
					t.Fatalf("%s has the unknown verb %s", r.Name, verb)
				}
				all = append(all, q)
			}
		}
	}
	return all
}

// ask returns the status of the answer. What would change something has a body
// that no server understands, which it notices after it has decided whether the
// request is allowed.
func (q asked) ask(ctx context.Context, server string, do func(*http.Request) (*http.Response, error)) (code int, err error) {
	body := "nonsense"
	if q.method == http.MethodGet || q.method == http.MethodDelete {
		body = ""
	}
	r, err := http.NewRequestWithContext(ctx, q.method, server+q.path, strings.NewReader(body))
	if err != nil {
		return 0, err
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	if q.method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	answer, err := do(r)
	if err != nil {
		return 0, fmt.Errorf("%s %s: %w", q.method, q.path, err)
	}
	if q.verb != "watch" || answer.StatusCode != http.StatusOK {
		_, _ = io.Copy(io.Discard, answer.Body) // or each request would need a new connection
	}
	return answer.StatusCode, answer.Body.Close()
}
