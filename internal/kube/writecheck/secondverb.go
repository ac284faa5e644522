package writecheck

import (
	"encoding/json"
	"net/http"
	"net/url"
	"reflect"
	"strings"

	"github.com/kuberelay/kuberelay/auth/policy"
)

// second is an authorization that depends on what a write stores.
type second struct {
	// settled reports whether the policy allows it for every object.
	settled func(w *Write) bool
	// check decides about the result of the write.
	check func(w *Write, result *object, ask Ask) error
}

const (
	rbac         = "rbac.authorization.k8s.io"
	certificates = "certificates.k8s.io"
	admission    = "admissionregistration.k8s.io"
	devices      = "resource.k8s.io"
)

// seconds are by group, resource and subresource.
//
// Source: the callers of Authorize in k8s.io/kubernetes, pkg/registry and plugin/pkg/admission.
var seconds = map[[3]string]*second{
	{rbac, "roles"}:               escalate,
	{rbac, "clusterroles"}:        escalate,
	{rbac, "rolebindings"}:        bind,
	{rbac, "clusterrolebindings"}: bind,

	{certificates, "certificatesigningrequests", "approval"}: signer("approve"),
	{certificates, "certificatesigningrequests", "status"}:   signer("sign"),
	{certificates, "podcertificaterequests", "status"}:       signer("sign"),
	{certificates, "clustertrustbundles"}:                    signer("attest"),

	{admission, "validatingadmissionpolicies"}:       parameters,
	{admission, "validatingadmissionpolicybindings"}: parameters,
	{admission, "mutatingadmissionpolicies"}:         parameters,
	{admission, "mutatingadmissionpolicybindings"}:   parameters,

	{devices, "resourceclaims", "status"}: claim,
}

// unsettled returns the authorization that the write's result decides about; nil if there is none.
func (w *Write) unsettled() *second {
	info := w.Info
	if info.Verb != "create" && info.Verb != "update" && info.Verb != "patch" {
		return nil
	}
	if s := seconds[[3]string{info.APIGroup, info.Resource, info.Subresource}]; s != nil && !s.settled(w) {
		return s
	}
	return nil
}

// object has the fields of all kinds that the authorizations read. Its JSON is the API server's.
type object struct {
	Metadata struct{ UID, ResourceVersion string }

	Rules           []policy.Rule
	AggregationRule *struct{}
	RoleRef         struct{ Kind, Name string }
	Spec            struct {
		SignerName string
		ParamKind  *struct{ APIVersion string }
		ParamRef   *struct{ Name, Namespace string }
	}
	Status struct{ Allocation, ReservedFor, Devices any }
}

// objectOf reads an answer, or only its metadata: other kinds may use the same names for
// anything. It returns nil if the answer cannot be read.
func objectOf(answer []byte, whole bool) *object {
	var o object
	into := any(&o)
	if !whole {
		into = &struct{ Metadata any }{&o.Metadata}
	}
	if json.Unmarshal(answer, into) != nil {
		return nil
	}
	return &o
}

// stored returns the object at a path; nil if there is none, or the user may not read it.
func stored(path string, ask Ask) (o *object, missing bool, err error) {
	code, answer, err := ask(http.MethodGet, path, nil)
	if err != nil || code != http.StatusOK {
		return nil, code == http.StatusNotFound, err
	}
	return objectOf(answer, true), false, nil
}

// everything is what an aggregated role may come to have.
var everything = []policy.Rule{right("*", "*", "*", ""), {Verbs: []string{"*"}, NonResourceURLs: []string{"*"}}}

var escalate = &second{
	settled: func(w *Write) bool { return w.allows("escalate") },
	check: func(w *Write, role *object, ask Ask) error {
		if !w.Policy.Holds(w.Info.Namespace, role.Rules...) {
			return forbid("%s would have permissions that the policy does not have: that needs the verb escalate on %s", w.subject(), w.Info.Resource)
		}
		aggregates := role.AggregationRule != nil
		if !aggregates && w.Info.Resource == "clusterroles" && w.Method != http.MethodPost {
			old, missing, err := stored(w.Path, ask)
			if err != nil {
				return err
			}
			aggregates = !missing && (old == nil || old.AggregationRule != nil)
		}
		if aggregates && !w.Policy.Holds("", everything...) {
			return forbid("%s has an aggregationRule, or cannot be read to rule that out: that needs the verb escalate on clusterroles", w.subject())
		}
		return nil
	},
}

var bind = &second{
	settled: func(w *Write) bool {
		return w.Policy.Holds(w.Info.Namespace, right("bind", rbac, "roles", ""), right("bind", rbac, "clusterroles", ""))
	},
	check: func(w *Write, binding *object, ask Ask) error {
		namespace, name := w.Info.Namespace, binding.RoleRef.Name
		resource, path := "clusterroles", "/apis/"+rbac+"/v1/"
		if binding.RoleRef.Kind == "Role" {
			resource, path = "roles", path+"namespaces/"+url.PathEscape(namespace)+"/"
		}
		if w.Policy.Holds(namespace, right("bind", rbac, resource, name)) {
			return nil
		}
		role, _, err := stored(path+resource+"/"+url.PathEscape(name), ask)
		if err == nil && (role == nil || !w.Policy.Holds(namespace, role.Rules...)) {
			return forbid("%.200q has permissions that the policy does not have, or cannot be read: binding it needs the verb bind on %s", resource+"/"+name, resource)
		}
		return err
	},
}

// signer is for a verb on the signer that an object names, or on all signers of its domain.
func signer(verb string) *second {
	allows := func(w *Write, name string) bool {
		return w.Policy.Holds("", right(verb, certificates, "signers", name))
	}
	return &second{
		settled: func(w *Write) bool { return allows(w, "") },
		check: func(w *Write, o *object, _ Ask) error {
			name := o.Spec.SignerName
			if domain, _, _ := strings.Cut(name, "/"); name == "" && verb == "attest" || allows(w, name) || allows(w, domain+"/*") {
				return nil
			}
			return forbid("%s needs the verb %s on signers.%s %.200q, and no rule of the policy allows it", w.subject(), verb, certificates, name)
		},
	}
}

// parameters is for admission policies, which can pass on what they read. The API server asks
// about the resource of the parameters' kind; here all resources stand in for it.
var parameters = &second{
	settled: func(w *Write) bool {
		return w.Policy.Holds("", right("get", "*", "*", ""), right("list", "*", "*", ""))
	},
	check: func(w *Write, o *object, _ Ask) error {
		if kind := o.Spec.ParamKind; kind != nil {
			group, _, named := strings.Cut(kind.APIVersion, "/")
			if !named {
				group = ""
			}
			if !w.Policy.Holds("", right("get", group, "*", "")) {
				return forbid("%s has a paramKind: that needs the verb get on all resources of the group %.200q, in all namespaces", w.subject(), group)
			}
		}
		if ref := o.Spec.ParamRef; ref != nil {
			verb := "get"
			if ref.Name == "" {
				verb = "list"
			}
			if !w.Policy.Holds(ref.Namespace, right(verb, "*", "*", ref.Name)) {
				return forbid("%s has a paramRef: that needs the verb %s on all resources where it points", w.subject(), verb)
			}
		}
		return nil
	},
}

// claim is for the parts of a ResourceClaim's status that belong to the scheduler and to drivers.
var claim = &second{
	settled: func(w *Write) bool { return schedules(w) && drives(w) },
	check: func(w *Write, now *object, ask Ask) error {
		old, _, err := stored(w.Path, ask)
		switch {
		case err != nil:
			return err
		case !schedules(w) && (old == nil || !reflect.DeepEqual(old.Status.Allocation, now.Status.Allocation) || !reflect.DeepEqual(old.Status.ReservedFor, now.Status.ReservedFor)):
			return forbid("changing status.allocation or status.reservedFor needs the verb %s on resourceclaims/binding in all namespaces", w.Info.Verb)
		case !drives(w) && (old == nil || !reflect.DeepEqual(old.Status.Devices, now.Status.Devices)):
			return forbid("changing status.devices needs the verb arbitrary-node:%s on resourceclaims/driver", w.Info.Verb)
		}
		return nil
	},
}

func schedules(w *Write) bool {
	return w.Policy.Holds("", right(w.Info.Verb, devices, "resourceclaims/binding", ""))
}

func drives(w *Write) bool {
	return w.Policy.Holds(w.Info.Namespace, right("arbitrary-node:"+w.Info.Verb, devices, "resourceclaims/driver", ""))
}
