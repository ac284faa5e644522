package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestServePoliciesAllowNoMoreThanRoles gives random rules to a user as roles, and to a client as
// a policy over the administrator's credential, and sends the same random requests as both. All
// writes are dry runs, so that both meet the same objects.
//
//	KUBERELAY_E2E_RULES  the number of rule sets, with 25 requests each; default 24
//	KUBERELAY_E2E_SEED   default 1
func TestServePoliciesAllowNoMoreThanRoles(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	seed := numberFromEnv(t, "KUBERELAY_E2E_SEED", "1")
	g := generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), kinds: furnishKinds(ctx, t)}
	c := setup{credentials: []string{"{name: admin, kubeconfig: {path: " + cluster.Kubeconfig() + "}}"}}
	var trials []trial
	for i := range numberFromEnv(t, "KUBERELAY_E2E_RULES", "24") {
		p := &person{name: fmt.Sprintf("rules-%d-%d", seed, i)}
		p.token = "kuberelay_of-" + p.name
		rules := g.rules()
		c.policies = append(c.policies, marshal(object{"name": p.name, "rules": rules}))
		c.clients = append(c.clients, p.clientWith("admin", "", p.name))
		grantRoles(ctx, t, p.name, g.asRoles(rules))
		for range 25 {
			trials = append(trials, trial{p, rules, g.request(rules)})
		}
	}
	awaitRoles(ctx, t, fmt.Sprintf("rules-%d-last", seed))
	s := startServe(t, c)

	config := cluster.TLSConfig()
	toServer := &http.Client{Transport: &http.Transport{TLSClientConfig: config, MaxIdleConnsPerHost: 8}}
	config = config.Clone()
	config.Certificates = nil
	toRelay := &http.Client{Transport: &http.Transport{TLSClientConfig: config, MaxIdleConnsPerHost: 8}}
	defer toServer.CloseIdleConnections()
	defer toRelay.CloseIdleConnections()
	var mu sync.Mutex
	counts := make(map[string]int)
	atOnce(t, len(trials), func(i int) error {
		tr, asRole := trials[i], trials[i].request
		if asRole.session() {
			asRole.method, asRole.verb = http.MethodPost, "create" // it does the same, and a policy takes it for that
		}
		role, err := asRole.outcome(ctx, toServer, cluster.Servers[0].URL(), "Impersonate-User", tr.who.name)
		if err != nil {
			return err
		}
		policy, err := tr.request.outcome(ctx, toRelay, s.team, "Authorization", "Bearer "+tr.who.token)
		if err != nil {
			return err
		}
		class, fault := tr.request.compare(role, policy)
		if fault {
			t.Errorf("%s: %s %s %s\nas roles: %+v\nas a policy: %+v\nrules: %s", class, tr.request.method, tr.request.target, tr.request.body, role, policy, marshal(tr.rules))
		}
		mu.Lock()
		defer mu.Unlock()
		counts[class]++
		return nil
	})
	t.Logf("Kubernetes %s, seed %d: %d requests over %d rule sets", cluster.Servers[0].Version(), seed, len(trials), len(c.policies))
	for _, class := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%6d %s", counts[class], class)
	}
	for _, class := range []string{bothAllow, bothRefuse, bothRefuseLater} {
		if counts[class] < len(trials)/100 {
			t.Errorf("only %d requests of the class %q: the test shows too little", counts[class], class)
		}
	}
}

// trial is a request of somebody with rules.
type trial struct {
	who     *person
	rules   []randomRule
	request randomRequest
}

// outcome is what became of a request, and what can-i says of it.
type outcome struct {
	code int
	can  bool
	text string
}

const (
	bothAllow       = "both allow"
	bothRefuse      = "both refuse"
	bothRefuseLater = "both refuse at a second authorization"
)

// compare names the class of two outcomes, and says whether it is a fault.
func (q randomRequest) compare(role, policy outcome) (class string, fault bool) {
	// The API server reports some refusals as invalid objects, and a dry run may find an object
	// invalid before the policy refuses it.
	passes := func(o outcome) bool {
		return o.code != http.StatusForbidden && o.code != http.StatusUnprocessableEntity && o.code != http.StatusConflict
	}
	switch {
	case policy.code >= http.StatusInternalServerError && policy.code != role.code:
		return "the policy fails", true
	case passes(policy) && !passes(role):
		return "only the policy allows", true
	case policy.can && !role.can:
		return "only the policy's can-i says yes", true
	case passes(policy) && !policy.can, policy.can && policy.code == http.StatusForbidden && q.body == "":
		return "can-i disagrees", true
	case passes(role) && !passes(policy):
		unchanged := q.kind.kind == "Role" && q.name == "old" && strings.Contains(q.body, marshal(q.kind.forms[0]["rules"]))
		return "only the roles allow: " + q.resource(), !q.kind.stricter && q.sub != "proxy" && !unchanged
	case passes(role):
		return bothAllow, role.code != policy.code && !q.session()
	case role.can && role.code == http.StatusForbidden:
		return bothRefuseLater, false
	case role.can:
		return "both find it invalid", false
	}
	return bothRefuse, false
}

// outcome sends the request, and asks can-i about it.
func (q randomRequest) outcome(ctx context.Context, client *http.Client, base, field, value string) (o outcome, err error) {
	send := func(method, target, contentType, body string) (int, []byte, error) {
		req, err := http.NewRequestWithContext(ctx, method, base+target, strings.NewReader(body))
		if err != nil {
			return 0, nil, err
		}
		req.Header.Set(field, value)
		req.Header.Set("Content-Type", contentType)
		resp, err := client.Do(req)
		if err != nil {
			return 0, nil, err
		}
		defer resp.Body.Close()
		if strings.Contains(target, "watch=1") {
			return resp.StatusCode, nil, nil
		}
		answer, err := io.ReadAll(resp.Body)
		return resp.StatusCode, answer, err
	}
	code, answer, err := send(q.method, q.target, q.contentType, q.body)
	if err != nil {
		return o, err
	}
	var status struct{ Message string }
	_ = json.Unmarshal(answer, &status) // only for the report
	_, review, err := send(http.MethodPost, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", "application/json", marshal(object{"spec": object{
		"resourceAttributes": object{"verb": q.verb, "group": q.kind.group(), "resource": q.kind.resource, "subresource": q.sub, "namespace": q.namespace, "name": q.name},
	}}))
	return outcome{code, bytes.Contains(review, []byte(`"allowed":true`)), status.Message}, err
}

// grantRoles gives a user rules, by namespace; "" is the whole cluster.
func grantRoles(ctx context.Context, t *testing.T, user string, rules map[string][]randomRule) {
	t.Helper()
	for namespace, in := range rules {
		kind, path := "ClusterRole", "/apis/"+rbacGroup+"/v1/clusterrole"
		if namespace != "" {
			kind, path = "Role", "/apis/"+rbacGroup+"/v1/namespaces/"+namespace+"/role"
		}
		metadata := object{"name": user}
		check(t, cluster.Create(ctx, path+"s", object{"metadata": metadata, "rules": in}))
		check(t, cluster.Create(ctx, path+"bindings", object{
			"metadata": metadata, "roleRef": object{"kind": kind, "name": user}, "subjects": []object{{"kind": "User", "name": user}},
		}))
	}
}

// awaitRoles waits until the first API server knows the roles and bindings that exist.
func awaitRoles(ctx context.Context, t *testing.T, user string) {
	t.Helper()
	list := func(resource string) []randomRule {
		return []randomRule{{Verbs: []string{"list"}, APIGroups: []string{""}, Resources: []string{resource}}}
	}
	grantRoles(ctx, t, user, map[string][]randomRule{"": list("nodes"), rulesNamespaces[0]: list("pods")})
	for _, path := range []string{"/api/v1/nodes", "/api/v1/namespaces/" + rulesNamespaces[0] + "/pods"} {
		awaitCode(ctx, t, cluster.Servers[0], "", as{user: user}, http.MethodGet, path, http.StatusOK)
	}
}

func marshal(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// numberFromEnv returns the number in an environment variable, or else the fallback.
func numberFromEnv(t *testing.T, variable, fallback string) int {
	t.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv(variable), fallback))
	check(t, err)
	return n
}
