package writecheck

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/kuberelay/kuberelay/auth/policy"
)

const (
	applyPatch = "application/apply-patch+yaml"
	mergePatch = "application/merge-patch+json"
)

// writeOf returns a write such as "PUT /path?query" under rules such as "get,list pods a,b; bind
// roles", which are for all groups.
func writeOf(t testing.TB, rules, line, contentType string) *Write {
	t.Helper()
	c := policy.Config{Name: "p"}
	for text := range strings.SplitSeq(rules, ";") {
		f := strings.Fields(text)
		r := policy.Rule{Verbs: strings.Split(f[0], ","), APIGroups: []string{"*"}, Resources: strings.Split(f[1], ",")}
		if len(f) > 2 {
			r.ResourceNames = strings.Split(f[2], ",")
		}
		c.Rules = append(c.Rules, r)
	}
	p, err := policy.Compile(c)
	if err != nil {
		t.Fatal(err)
	}
	method, target, _ := strings.Cut(line, " ")
	path, query, _ := strings.Cut(target, "?")
	r, err := policy.Parse(method, path, query, false)
	if err != nil {
		t.Fatal(err)
	}
	return &Write{Policy: p, Info: r.Info, Method: method, Path: path, Query: query, ContentType: contentType, Owner: ownedBy(UnknownOwner)}
}

func ownedBy(o Owner) func() Owner { return func() Owner { return o } }

// cluster answers a dry run with the result, and a GET with the stored object; both are YAML.
func cluster(t *testing.T, code int, result, stored string) Ask {
	return func(method, target string, _ []byte) (int, []byte, error) {
		code, text := code, "{metadata: {uid: u, resourceVersion: '9'}, "+result+"}"
		switch {
		case method == "GET" && stored == "":
			return 403, nil, nil
		case method == "GET":
			code, text = 200, "{"+stored+"}"
		case !strings.Contains(target, "?dryRun=All"):
			t.Errorf("%s %s is no dry run", method, target)
		}
		answer, err := yaml.YAMLToJSON([]byte(text))
		return code, answer, err
	}
}

func TestWritesNeedWhatARoleWouldNeed(t *testing.T) {
	const (
		service  = "/api/v1/namespaces/a/services/s"
		roles    = "/apis/rbac.authorization.k8s.io/v1/namespaces/a/roles"
		wide     = "/apis/rbac.authorization.k8s.io/v1/clusterroles"
		bindings = "POST /apis/rbac.authorization.k8s.io/v1/namespaces/a/rolebindings"
		csr      = "PUT /apis/certificates.k8s.io/v1/certificatesigningrequests/c/"
		bundles  = "POST /apis/certificates.k8s.io/v1/clustertrustbundles"
		admit    = "POST /apis/admissionregistration.k8s.io/v1/"
		claims   = "PUT /apis/resource.k8s.io/v1/namespaces/a/resourceclaims/c/status"
		pods     = `rules: [{verbs: [get], apiGroups: [""], resources: [pods]}]`
		view     = "roleRef: {kind: ClusterRole, name: view}"
		signed   = "spec: {signerName: example.com/s}"
		pinned   = `{"metadata":{"resourceVersion":"9","uid":"u"}}`
		unneeded = "not checked"
	)
	for name, c := range map[string]struct {
		rules, line, contentType, body string
		code                           int // of the dry run
		result, stored                 string
		want                           string // the body that goes on, or a part of the refusal
	}{
		"a PUT with create":            {rules: "update,create services", line: "PUT " + service, want: unneeded},
		"create by name":               {rules: "patch,create services s", line: "PATCH " + service, contentType: applyPatch, want: unneeded},
		"a merge patch":                {rules: "patch services", line: "PATCH " + service, contentType: mergePatch, want: unneeded},
		"the status of a pod":          {rules: "update pods/status", line: "PUT /api/v1/namespaces/a/pods/p/status", want: unneeded},
		"a PUT that creates":           {rules: "update services", line: "PUT " + service, code: 201, want: `403 "services/s" does not exist`},
		"a status that creates":        {rules: "update services/status", line: "PUT " + service + "/status", code: 201, want: "403"},
		"an apply that creates":        {rules: "patch services", line: "PATCH " + service, contentType: applyPatch + "; charset=utf-8", code: 201, want: "403"},
		"a PUT that updates":           {rules: "update services", line: "PUT " + service, code: 200, result: "rules: 1", want: `{"metadata":{"uid":"u"}}`},
		"a UID needs no dry run":       {rules: "update services", line: "PUT " + service, body: `{"metadata":{"uid":"x"},"n":12345678901234567890}`, want: `{"metadata":{"uid":"x"},"n":12345678901234567890}`},
		"a UID that is taken back":     {rules: "update services", line: "PUT " + service, body: `{"metadata":{"uid":"x","uid":""}}`, code: 201, want: "403"},
		"a UID in upper case":          {rules: "update services", line: "PUT " + service, body: `{"metadata":{"UID":"x"}}`, code: 201, want: "403"},
		"a UID twice in YAML":          {rules: "patch services", line: "PATCH " + service, contentType: applyPatch, body: "metadata: {uid: x, uid: ''}", want: "400"},
		"two documents":                {rules: "update services", line: "PUT " + service, body: "{}{}", want: "400"},
		"null":                         {rules: "update services", line: "PUT " + service, body: "null", want: "400"},
		"CBOR":                         {rules: "update services", line: "PUT " + service, contentType: "application/cbor", want: "415"},
		"no protobuf":                  {rules: "update services", line: "PUT " + service, contentType: runtime.ContentTypeProtobuf, want: "400"},
		"a dry run that is refused":    {rules: "update services", line: "PUT " + service, code: 422, want: "422"},
		"a dry run without an object":  {rules: "update roles", line: "PUT " + roles + "/r", code: 200, result: "rules: 1", want: "403 the cluster's response"},
		"a dry run that is redirected": {rules: "update services", line: "PUT " + service, code: 302, want: "returned HTTP 302"},

		"escalate":                      {rules: "create,escalate roles", line: "POST " + roles, want: unneeded},
		"a role that is held":           {rules: "create roles; get pods", line: "POST " + roles, code: 201, result: pods, want: "{}"},
		"a role that is not held":       {rules: "create roles", line: "POST " + roles, code: 201, result: pods, want: "needs the verb escalate on roles"},
		"a patch of a role":             {rules: "patch roles; get pods", line: "PATCH " + roles + "/r", contentType: mergePatch, code: 200, result: pods, want: pinned},
		"a JSON patch of a role":        {rules: "patch roles", line: "PATCH " + roles + "/r", contentType: "application/json-patch+json", body: "[]", code: 200, want: `[{"op":"add","path":"/metadata/uid","value":"u"},{"op":"add","path":"/metadata/resourceVersion","value":"9"}]`},
		"a new aggregation":             {rules: "create clusterroles", line: "POST " + wide, code: 201, result: "aggregationRule: {}", want: "has an aggregationRule"},
		"an aggregation that goes":      {rules: "update clusterroles", line: "PUT " + wide + "/r", code: 200, stored: "aggregationRule: {}", want: "has an aggregationRule"},
		"a cluster role without":        {rules: "update clusterroles", line: "PUT " + wide + "/r", code: 200, stored: pods, want: pinned},
		"bind":                          {rules: "create rolebindings; bind roles,clusterroles", line: bindings, want: unneeded},
		"bind by name":                  {rules: "create rolebindings; bind clusterroles view", line: bindings, code: 201, result: view, want: "{}"},
		"bind of the other kind":        {rules: "create rolebindings; bind clusterroles view", line: bindings, code: 201, result: "roleRef: {kind: Role, name: view}", stored: pods, want: "needs the verb bind on roles"},
		"a binding of what is held":     {rules: "create rolebindings; get pods", line: bindings, code: 201, result: view, stored: pods, want: "{}"},
		"a binding of what is not read": {rules: "create rolebindings; get pods", line: bindings, code: 201, result: view, want: "needs the verb bind on clusterroles"},

		"approve":                   {rules: "update */approval; approve signers example.com/s", line: csr + "approval", code: 200, result: signed, want: pinned},
		"approve for a domain":      {rules: "update */approval; approve signers example.com/*", line: csr + "approval", code: 200, result: signed, want: pinned},
		"approve of another":        {rules: "update */approval; approve signers example.com/t", line: csr + "approval", code: 200, result: signed, want: "needs the verb approve"},
		"approve is not sign":       {rules: "update */status; approve signers", line: csr + "status", code: 200, result: signed, want: "needs the verb sign"},
		"a bundle of a signer":      {rules: "create *", line: bundles, code: 201, result: signed, want: "needs the verb attest"},
		"a bundle of none":          {rules: "create *", line: bundles, code: 201, want: "{}"},
		"parameters that are read":  {rules: "create,get *", line: admit + "validatingadmissionpolicies", code: 201, result: "spec: {paramKind: {apiVersion: v1}}", want: "{}"},
		"parameters that are not":   {rules: "create *", line: admit + "mutatingadmissionpolicies", code: 201, result: "spec: {paramKind: {apiVersion: apps/v1}}", want: `the group "apps"`},
		"parameters that are found": {rules: "create,get *", line: admit + "validatingadmissionpolicybindings", code: 201, result: "spec: {paramRef: {}}", want: "needs the verb list"},
		"a claim that is allocated": {rules: "update */status", line: claims, code: 200, result: "status: {allocation: {}}", stored: "status: {}", want: "resourceclaims/binding"},
		"a claim's devices":         {rules: "update */status,*/binding", line: claims, code: 200, result: "status: {devices: [a]}", stored: "status: {}", want: "arbitrary-node:update"},
		"a claim that stays":        {rules: "update */status", line: claims, code: 200, stored: "status: {}", want: pinned},

		"a deletion":                {rules: "delete services", line: "DELETE " + service, body: `{"gracePeriodSeconds":0}`, want: `{"gracePeriodSeconds":0}`},
		"an unsafe deletion":        {rules: "delete services", line: "DELETE " + service, body: `{"` + unsafeOption + `":true}`, want: "needs the verb " + unsafeDelete},
		"an unsafe deletion with *": {rules: "* services", line: "DELETE " + service, want: unneeded},
	} {
		t.Run(name, func(t *testing.T) {
			w, got := writeOf(t, c.rules, c.line, c.contentType), unneeded
			var err error
			if w.Needed() {
				var body []byte
				body, err = w.Check([]byte(cmp.Or(c.body, "{}")), cluster(t, c.code, c.result, c.stored))
				got = strings.TrimSpace(string(body))
			}
			if refusal, ok := errors.AsType[*Refusal](err); ok {
				err = fmt.Errorf("%d %w", refusal.Code, err)
			}
			if err == nil && got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %s, %v; want %s", got, err, c.want)
			}
		})
	}
}

func TestAnUnsafeDeletionIsFoundInTheQuery(t *testing.T) {
	w := writeOf(t, "delete pods", "DELETE /api/v1/namespaces/a/pods/p?%69"+unsafeOption[1:]+"=1", "")
	if _, err := w.Check(nil, nil); err == nil {
		t.Error("it is allowed")
	}
}

// An aggregated API server may ignore dryRun, and would then get the write twice.
func TestAggregatedServersGetNoDryRun(t *testing.T) {
	w := writeOf(t, "update widgets", "PUT /apis/example.org/v1/widgets/w", "")
	w.Owner = ownedBy(AggregatedServer)
	if _, err := w.Check([]byte("{}"), nil); err == nil || !strings.Contains(err.Error(), "set metadata.uid") {
		t.Errorf("got %v", err)
	}
}

func TestTheOwnerIsLookedUpOnlyBeforeADryRun(t *testing.T) {
	for body, want := range map[string]int{"{}": 1, `{"metadata":{"uid":"u"}}`: 0} {
		w := writeOf(t, "update widgets", "PUT /apis/example.org/v1/widgets/w", "")
		lookups := 0
		w.Owner = func() Owner {
			lookups++
			return KubeAPIServer
		}
		if _, err := w.Check([]byte(body), cluster(t, 200, "", "")); err != nil || lookups != want {
			t.Errorf("%s: %v after %d lookups, want %d", body, err, lookups, want)
		}
	}
}

// The API server merges a field that is there twice, and would show another role than it gets.
func TestTheDryRunIsOfWhatIsSent(t *testing.T) {
	w := writeOf(t, "update,create roles", "PUT /apis/rbac.authorization.k8s.io/v1/namespaces/a/roles/r", "")
	var tried []byte
	sent, err := w.Check([]byte(`{"rules":[1],"rules":[]}`), func(_, _ string, body []byte) (int, []byte, error) {
		tried = body
		return 201, []byte("{}"), nil
	})
	if err != nil || string(sent) != string(tried) || string(sent) != `{"rules":[]}`+"\n" {
		t.Errorf("tried %s, sent %s, %v", tried, sent, err)
	}
}

func protobuf(t testing.TB, o interface{ Marshal() ([]byte, error) }) []byte {
	t.Helper()
	raw, err := o.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	envelope, err := (&runtime.Unknown{Raw: raw}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return append([]byte(protobufPrefix), envelope...)
}

func TestProtobufKeepsItsFields(t *testing.T) {
	w := writeOf(t, "update roles", "PUT /apis/rbac.authorization.k8s.io/v1/namespaces/a/roles/r", runtime.ContentTypeProtobuf)
	body, err := w.Check(protobuf(t, &metav1.PartialObjectMetadata{Name: "r"}), cluster(t, 200, "", ""))
	if err != nil {
		t.Fatal(err)
	}
	var got metav1.PartialObjectMetadata
	m, err := readMessage(body)
	if err := errors.Join(err, got.Unmarshal(m.Raw)); err != nil || got.Name != "r" || got.UID != "u" || got.ResourceVersion != "9" {
		t.Errorf("got %+v, %v", got, err)
	}
	w = writeOf(t, "delete pods", "DELETE /api/v1/namespaces/a/pods/p", runtime.ContentTypeProtobuf)
	for _, unsafe := range []bool{false, true} {
		if _, err := w.Check(protobuf(t, &metav1.DeleteOptions{IgnoreStoreReadErrorWithClusterBreakingPotential: &unsafe}), nil); (err != nil) != unsafe {
			t.Errorf("unsafe is %v: %v", unsafe, err)
		}
	}
}

// FuzzDocument wants that the UID which a body shows is still there in what is sent.
func FuzzDocument(f *testing.F) {
	f.Add(applyPatch, []byte("metadata: &m {uid: u}\nspec: *m"))
	f.Add("", []byte(`{"metadata":{"uid":"u"},"metadata":null}`))
	f.Add(runtime.ContentTypeProtobuf, protobuf(f, &metav1.PartialObjectMetadata{UID: "u"}))
	f.Fuzz(func(t *testing.T, contentType string, body []byte) {
		d, err := readDocument(contentType, body)
		if err != nil || d.uid() == "" {
			return
		}
		uid := d.uid()
		if body, err = d.with(uid, "1"); err != nil {
			t.Fatal(err)
		}
		if d, err = readDocument(contentType, body); err != nil || d.uid() != uid {
			t.Fatalf("%q: %v", body, err)
		}
	})
}
