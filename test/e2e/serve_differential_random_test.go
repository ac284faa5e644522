package e2e

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

type object = map[string]any

const rbacGroup = "rbac.authorization.k8s.io"

// rulesNamespaces have an object "old" of each kind, and none that is called "new".
var rulesNamespaces = []string{"rules-a", "rules-b"}

// randomKind is a resource that rules and requests are about.
type randomKind struct {
	apiVersion, kind, resource string
	namespaced                 bool
	subs                       []string
	// forms are the fields of objects; "old" has the first.
	forms []object
	// helps are the rules that its second authorizations ask for.
	helps []randomRule
	// stricter says that a policy may refuse what a role allows, as the manual says.
	stricter bool
}

func (k *randomKind) group() string {
	group, _, _ := strings.Cut("/"+k.apiVersion, "/v")
	return strings.TrimPrefix(group, "/")
}

func (k *randomKind) path(namespace string) string {
	path := "/apis/" + k.apiVersion
	if k.group() == "" {
		path = "/api/v1"
	}
	if namespace != "" {
		path += "/namespaces/" + namespace
	}
	return path + "/" + k.resource
}

// object returns an object of a form. The name of a trust bundle begins with its signer's.
func (k *randomKind) object(name string, form object) (object, string) {
	if spec, _ := form["spec"].(object); k.kind == "ClusterTrustBundle" && spec["signerName"] != nil {
		name = "example.com:s:" + name
	}
	o := object{"apiVersion": k.apiVersion, "kind": k.kind, "metadata": object{"name": name}}
	maps.Copy(o, form)
	return o, name
}

// furnishKinds returns the kinds that the cluster has, and creates their objects.
func furnishKinds(ctx context.Context, t *testing.T) (all []*randomKind) {
	t.Helper()
	for _, namespace := range rulesNamespaces {
		check(t, cluster.Create(ctx, "/api/v1/namespaces", object{"metadata": object{"name": namespace}}))
	}
	for _, k := range randomKinds(t) {
		if status, ok := errors.AsType[*lab.StatusError](cluster.Do(ctx, http.MethodGet, k.path("")+"?limit=1", nil, nil)); ok && status.Code == http.StatusNotFound {
			t.Logf("this version has no %s of %s", k.resource, k.apiVersion)
			continue
		}
		all = append(all, k)
		namespaces := []string{""}
		if k.namespaced {
			namespaces = rulesNamespaces
		}
		for _, namespace := range namespaces {
			old, _ := k.object("old", k.forms[0])
			check(t, cluster.Create(ctx, k.path(namespace), old))
		}
	}
	return all
}

func randomKinds(t *testing.T) []*randomKind {
	t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	check(t, err)
	der, err := x509.CreateCertificateRequest(nil, &x509.CertificateRequest{}, key)
	check(t, err)
	authority, err := os.ReadFile(cluster.CAFile())
	check(t, err)
	rule := func(verbs, group, resources string, names ...string) randomRule {
		return randomRule{Verbs: strings.Fields(verbs), APIGroups: []string{group}, Resources: strings.Fields(resources), ResourceNames: names}
	}
	pod := object{"schedulerName": "none", "containers": []object{{"name": "c", "image": "i"}}}
	labels := object{"a": "b"}
	csr := object{"signerName": "example.com/s", "usages": []string{"client auth"}, "request": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})}
	roles := []object{{"rules": []randomRule{rule("get", "", "configmaps")}}, {"rules": []randomRule{rule("get list", "", "secrets")}}, {"rules": []randomRule{rule("*", "*", "*")}}, {"rules": []randomRule{}}}
	binding := func(kind, name string) object {
		return object{"roleRef": object{"apiGroup": rbacGroup, "kind": kind, "name": name}, "subjects": []object{{"kind": "User", "name": "nobody"}}}
	}
	ofRoles := []randomRule{
		rule("get", "", "configmaps"), rule("get", rbacGroup, "roles clusterroles"), rule("escalate", rbacGroup, "roles clusterroles"),
		rule("bind", rbacGroup, "roles clusterroles", "old"), rule("bind", rbacGroup, "clusterroles"),
	}
	const certificates = "certificates.k8s.io"
	ofSigners := []randomRule{
		rule("approve", certificates, "signers", "example.com/s"), rule("sign attest", certificates, "signers", "example.com/*"),
		rule("approve sign attest", certificates, "signers", "example.com/other"), rule("approve", certificates, "signers"),
	}
	validating := func(more object) object {
		spec := object{
			"matchConstraints": object{"resourceRules": []object{{"apiGroups": []string{"example.com"}, "apiVersions": []string{"v1"}, "operations": []string{"CREATE"}, "resources": []string{"none"}}}},
			"validations":      []object{{"expression": "true"}},
		}
		maps.Copy(spec, more)
		return object{"spec": spec}
	}
	claim := object{"devices": object{}}
	return []*randomKind{
		{apiVersion: "v1", kind: "ConfigMap", resource: "configmaps", namespaced: true, forms: []object{{"data": labels}}},
		{apiVersion: "v1", kind: "Secret", resource: "secrets", namespaced: true, forms: []object{{"stringData": labels}}},
		{apiVersion: "v1", kind: "Service", resource: "services", namespaced: true, subs: []string{"status", "proxy"}, forms: []object{{"spec": object{"type": "ExternalName", "externalName": "none.invalid"}}}},
		{apiVersion: "v1", kind: "Pod", resource: "pods", namespaced: true, subs: []string{"status", "exec", "proxy"}, forms: []object{{"spec": pod}}},
		{apiVersion: "v1", kind: "LimitRange", resource: "limitranges", namespaced: true, forms: []object{{"spec": object{"limits": []object{}}}}},
		{apiVersion: "coordination.k8s.io/v1", kind: "Lease", resource: "leases", namespaced: true, forms: []object{{}}},
		{apiVersion: "node.k8s.io/v1", kind: "RuntimeClass", resource: "runtimeclasses", forms: []object{{"handler": "h"}}},
		{apiVersion: "apps/v1", kind: "Deployment", resource: "deployments", namespaced: true, subs: []string{"status"}, forms: []object{
			{"spec": object{"replicas": 0, "selector": object{"matchLabels": labels}, "template": object{"metadata": object{"labels": labels}, "spec": pod}}},
		}},
		{apiVersion: rbacGroup + "/v1", kind: "Role", resource: "roles", namespaced: true, forms: roles, helps: ofRoles},
		{apiVersion: rbacGroup + "/v1", kind: "ClusterRole", resource: "clusterroles", helps: ofRoles, stricter: true, forms: append(roles,
			object{"aggregationRule": object{"clusterRoleSelectors": []object{{"matchLabels": labels}}}},
		)},
		{apiVersion: rbacGroup + "/v1", kind: "RoleBinding", resource: "rolebindings", namespaced: true, helps: ofRoles, stricter: true, forms: []object{
			binding("Role", "old"), binding("ClusterRole", "old"), binding("ClusterRole", "cluster-admin"), binding("Role", "new"),
		}},
		{apiVersion: rbacGroup + "/v1", kind: "ClusterRoleBinding", resource: "clusterrolebindings", helps: ofRoles, stricter: true, forms: []object{
			binding("ClusterRole", "old"), binding("ClusterRole", "cluster-admin"),
		}},
		{apiVersion: certificates + "/v1", kind: "CertificateSigningRequest", resource: "certificatesigningrequests", subs: []string{"approval", "status"}, helps: ofSigners, stricter: true, forms: []object{
			{"spec": csr, "status": object{"conditions": []object{{"type": "Approved", "status": "True"}}}},
			{"spec": csr, "status": object{"conditions": []object{{"type": "Failed", "status": "True"}}}},
		}},
		{apiVersion: certificates + "/v1", kind: "ClusterTrustBundle", resource: "clustertrustbundles", helps: ofSigners, stricter: true, forms: []object{
			{"spec": object{"signerName": "example.com/s", "trustBundle": string(authority)}}, {"spec": object{"trustBundle": string(authority)}},
		}},
		{apiVersion: "admissionregistration.k8s.io/v1", kind: "ValidatingAdmissionPolicy", resource: "validatingadmissionpolicies", stricter: true,
			helps: []randomRule{rule("get", "", "*"), rule("get", "", "configmaps")},
			forms: []object{validating(nil), validating(object{"paramKind": object{"apiVersion": "v1", "kind": "Secret"}})}},
		{apiVersion: "resource.k8s.io/v1", kind: "ResourceClaim", resource: "resourceclaims", namespaced: true, subs: []string{"status"}, stricter: true,
			helps: []randomRule{rule("update patch", "resource.k8s.io", "resourceclaims/binding")},
			forms: []object{{"spec": claim}, {"spec": claim, "status": object{"allocation": object{}}}}},
	}
}

// randomRule is a rule of a policy, or without its last two fields of a role.
type randomRule struct {
	Verbs         []string     `json:"verbs,omitempty"`
	APIGroups     []string     `json:"apiGroups,omitempty"`
	Resources     []string     `json:"resources,omitempty"`
	ResourceNames []string     `json:"resourceNames,omitempty"`
	Namespaces    []string     `json:"namespaces,omitempty"`
	Except        []randomRule `json:"except,omitempty"`

	about *randomKind
}

type generator struct {
	*rand.Rand
	kinds []*randomKind
}

func oneOf[T any](g generator, list ...T) T { return list[g.IntN(len(list))] }

// requestVerbs has the writes twice, as most differences are there.
var requestVerbs = strings.Fields("get list watch delete deletecollection create update patch create update patch")

func (g generator) rules() (all []randomRule) {
	for range 1 + g.IntN(3) {
		k := oneOf(g, g.kinds...)
		r := randomRule{about: k, APIGroups: []string{oneOf(g, k.group(), k.group(), "*")}, Resources: []string{k.resource}}
		for _, sub := range k.subs {
			r.Resources = append(r.Resources, oneOf(g, k.resource, k.resource, "*")+"/"+sub)
		}
		for range 1 + g.IntN(4) {
			r.Verbs = append(r.Verbs, oneOf(g, requestVerbs...))
		}
		switch g.IntN(12) {
		case 0:
			r.Verbs = []string{"*"}
		case 1:
			r.Resources = []string{"*"}
		case 2:
			r.ResourceNames = []string{oneOf(g, "old", "new")}
		case 3, 4:
			r.APIGroups, r.Resources, r.Verbs = []string{"*"}, []string{"*"}, oneOf(g, append(r.Verbs, "get", "create"), []string{"*"})
			r.Except = []randomRule{{Resources: []string{k.resource}, Verbs: oneOf(g, nil, []string{"create"})}}
		}
		if k.namespaced && g.IntN(2) == 0 {
			r.Namespaces = rulesNamespaces[:1]
		}
		all = append(all, r)
		for _, help := range k.helps {
			if g.IntN(3) == 0 {
				help.Namespaces = oneOf(g, nil, r.Namespaces)
				all = append(all, help)
			}
		}
	}
	return all
}

// asRoles returns the rules by namespace. In the place of a rule with an exception, it lists what
// is left of all that the test is about.
func (g generator) asRoles(rules []randomRule) map[string][]randomRule {
	roles := make(map[string][]randomRule)
	for _, r := range rules {
		namespace, except := strings.Join(r.Namespaces, ""), r.Except
		if r.Namespaces, r.Except = nil, nil; except == nil {
			roles[namespace] = append(roles[namespace], r)
			continue
		}
		left := r.Verbs
		if left[0] == "*" {
			left = append(strings.Fields("escalate bind"), requestVerbs...)
		}
		left = slices.DeleteFunc(slices.Clone(left), func(verb string) bool { return except[0].Verbs == nil || verb == except[0].Verbs[0] })
		for _, k := range append([]*randomKind{{apiVersion: "certificates.k8s.io/v1", resource: "signers"}}, g.kinds...) {
			part := randomRule{Verbs: r.Verbs, APIGroups: []string{"*"}, Resources: []string{k.resource, k.resource + "/binding"}}
			for _, sub := range k.subs {
				part.Resources = append(part.Resources, k.resource+"/"+sub)
			}
			if k.resource == except[0].Resources[0] {
				part.Verbs = left
			}
			if len(part.Verbs) > 0 {
				roles[namespace] = append(roles[namespace], part)
			}
		}
	}
	return roles
}

type randomRequest struct {
	kind                              *randomKind
	verb, sub, namespace, name        string
	method, target, contentType, body string
}

func (q randomRequest) resource() string { return strings.TrimSuffix(q.kind.resource+"/"+q.sub, "/") }

// session reports whether the request is the GET of an exec.
func (q randomRequest) session() bool { return q.sub == "exec" && q.method == http.MethodGet }

// request returns a request, most often one that is close to a rule.
func (g generator) request(rules []randomRule) randomRequest {
	r := oneOf(g, slices.DeleteFunc(slices.Clone(rules), func(r randomRule) bool { return r.about == nil })...)
	q := randomRequest{kind: r.about, verb: oneOf(g, r.Verbs...), name: oneOf(g, "old", "new"), contentType: "application/json"}
	if g.IntN(8) == 0 || r.Resources[0] == "*" && g.IntN(2) == 0 {
		q.kind = oneOf(g, g.kinds...)
	}
	if q.verb == "*" || g.IntN(5) == 0 {
		q.verb = oneOf(g, requestVerbs...)
	}
	if q.kind.namespaced {
		q.namespace = rulesNamespaces[g.IntN(6)/5]
	}
	if len(q.kind.subs) > 0 && g.IntN(3) > 0 {
		q.sub = oneOf(g, q.kind.subs...)
	}
	switch connects := q.sub == "exec" || q.sub == "proxy"; {
	case connects: // to nothing
		q.name, q.verb = "new", oneOf(g, "get", "create", map[string]string{"exec": "get", "proxy": "delete"}[q.sub])
	case q.sub != "" && q.verb != "get" && q.verb != "patch":
		q.verb = "update"
	}
	o, name := q.kind.object(q.name, oneOf(g, q.kind.forms...))
	q.name = name
	query := "dryRun=All"
	switch q.verb {
	case "get", "list", "watch":
		q.method, query = http.MethodGet, map[string]string{"list": "limit=1", "watch": "watch=1&resourceVersion=0"}[q.verb]
	case "delete":
		q.method = http.MethodDelete
	case "deletecollection": // of hundreds of roles, it would time out
		q.method, query = http.MethodDelete, query+"&fieldSelector=metadata.name=old"
	case "create":
		q.method, q.body = http.MethodPost, marshal(o)
	case "update":
		if g.IntN(8) == 0 {
			o["metadata"].(object)["uid"] = "of-another"
		}
		q.method, q.contentType, q.body = http.MethodPut, oneOf(g, "application/json", "application/yaml"), marshal(o)
	case "patch":
		q.method, q.body = http.MethodPatch, marshal(o)
		switch q.contentType = "application/" + oneOf(g, "apply-patch+yaml", "apply-patch+yaml", "merge-patch+json", "strategic-merge-patch+json", "json-patch+json"); q.contentType {
		case "application/apply-patch+yaml":
			query += "&fieldManager=m&force=true"
		case "application/json-patch+json":
			var operations []object
			for _, field := range slices.Sorted(maps.Keys(o)) {
				if field != "metadata" {
					operations = append(operations, object{"op": "add", "path": "/" + field, "value": o[field]})
				}
			}
			q.body = marshal(operations)
		}
	}
	if q.sub == "" && slices.Contains([]string{"list", "watch", "create", "deletecollection"}, q.verb) {
		q.name = ""
	}
	q.target = strings.TrimRight(q.kind.path(q.namespace)+"/"+q.name+"/"+q.sub, "/") + "?" + query
	return q
}
