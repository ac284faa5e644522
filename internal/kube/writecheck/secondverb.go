package writecheck

import (
	"encoding/json"
	"net/http"
	"net/url"
	"reflect"
	"strings"

	"github.com/kuberelay/kuberelay/auth/policy"
)

// secondaryCheck is an additional authorization that depends on the object that a write stores.
type secondaryCheck struct {
	// alwaysAllowed reports whether the policy grants the authorization for every object.
	alwaysAllowed func(w *Write) bool
	// check authorizes the object that would result from the write.
	check func(w *Write, result *object, ask Ask) error
}

const (
	rbac         = "rbac.authorization.k8s.io"
	certificates = "certificates.k8s.io"
	admission    = "admissionregistration.k8s.io"
	devices      = "resource.k8s.io"
)

// secondaryChecks is indexed by group, resource and subresource.
//
// Source: the callers of Authorize in k8s.io/kubernetes, pkg/registry and plugin/pkg/admission.
var secondaryChecks = map[[3]string]*secondaryCheck{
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

// requiredCheck returns the secondary check that the write's result must pass, or nil.
func (w *Write) requiredCheck() *secondaryCheck {
	info := w.Info
	if info.Verb != "create" && info.Verb != "update" && info.Verb != "patch" {
		return nil
	}
	if s := secondaryChecks[[3]string{info.APIGroup, info.Resource, info.Subresource}]; s != nil && !s.alwaysAllowed(w) {
		return s
	}
	return nil
}

// object has the fields that the secondary checks read, from all kinds. It is decoded from the API server's JSON.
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

// objectOf decodes a response. Unless whole is set, it decodes only the metadata, because other kinds may
// use the same field names with other types. It returns nil if the response cannot be decoded.
func objectOf(response []byte, whole bool) *object {
	var o object
	into := any(&o)
	if !whole {
		into = &struct{ Metadata any }{&o.Metadata}
	}
	if json.Unmarshal(response, into) != nil {
		return nil
	}
	return &o
}

// stored returns the object at a path; nil if there is none, or the user may not read it.
func stored(path string, ask Ask) (o *object, missing bool, err error) {
	code, response, err := ask(http.MethodGet, path, nil)
	switch {
	case err != nil:
		return nil, false, err
	case code == http.StatusNotFound, code == http.StatusForbidden:
		return nil, code == http.StatusNotFound, nil
	case code != http.StatusOK:
		return nil, false, responseError("a read that the policy needs", code, response)
	}
	return objectOf(response, true), false, nil
}

// everything is the set of all permissions, any of which an aggregated role may acquire.
var everything = []policy.Rule{permission("*", "*", "*", ""), {Verbs: []string{"*"}, NonResourceURLs: []string{"*"}}}

var escalate = &secondaryCheck{
	alwaysAllowed: func(w *Write) bool { return w.allows("escalate") },
	check: func(w *Write, role *object, ask Ask) error {
		if !w.Policy.Holds(w.Info.Namespace, role.Rules...) {
			return forbid("%s would have permissions that the policy does not have: that needs the verb escalate on %s",
				w.subject(), w.Info.Resource)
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

var bind = &secondaryCheck{
	alwaysAllowed: func(w *Write) bool {
		return w.Policy.Holds(w.Info.Namespace, permission("bind", rbac, "roles", ""),
			permission("bind", rbac, "clusterroles", ""))
	},
	check: func(w *Write, binding *object, ask Ask) error {
		namespace := w.Info.Namespace
		name := binding.RoleRef.Name
		resource := "clusterroles"
		path := w.prefix + "/apis/" + rbac + "/v1/"
		if binding.RoleRef.Kind == "Role" {
			resource = "roles"
			path += "namespaces/" + url.PathEscape(namespace) + "/"
		}
		if w.Policy.Holds(namespace, permission("bind", rbac, resource, name)) {
			return nil
		}
		role, _, err := stored(path+resource+"/"+url.PathEscape(name), ask)
		if err == nil && (role == nil || !w.Policy.Holds(namespace, role.Rules...)) {
			return forbid("%.200q has permissions that the policy does not have, or cannot be read: binding it needs the verb bind on %s",
				resource+"/"+name, resource)
		}
		return err
	},
}

// signer returns a check that requires a verb on the object's signer, or on all signers of its domain.
func signer(verb string) *secondaryCheck {
	allows := func(w *Write, name string) bool {
		return w.Policy.Holds("", permission(verb, certificates, "signers", name))
	}
	return &secondaryCheck{
		alwaysAllowed: func(w *Write) bool { return allows(w, "") },
		check: func(w *Write, o *object, _ Ask) error {
			name := o.Spec.SignerName
			domain, _, _ := strings.Cut(name, "/")
			nothingToAttest := name == "" && verb == "attest"
			if nothingToAttest || allows(w, name) || allows(w, domain+"/*") {
				return nil
			}
			return forbid("%s needs the verb %s on signers.%s %.200q, and no rule of the policy allows it",
				w.subject(), verb, certificates, name)
		},
	}
}

// parameters is the check for admission policies, which can leak the parameters that they read. The API
// server requires access to the resource of the parameters' kind; this check requires access to all
// resources instead.
var parameters = &secondaryCheck{
	alwaysAllowed: func(w *Write) bool {
		return w.Policy.Holds("", permission("get", "*", "*", ""), permission("list", "*", "*", ""))
	},
	check: func(w *Write, o *object, _ Ask) error {
		if kind := o.Spec.ParamKind; kind != nil {
			group, _, named := strings.Cut(kind.APIVersion, "/")
			if !named {
				group = ""
			}
			if !w.Policy.Holds("", permission("get", group, "*", "")) {
				return forbid("%s has a paramKind: that needs the verb get on all resources of the group %.200q, in all namespaces",
					w.subject(), group)
			}
		}
		if ref := o.Spec.ParamRef; ref != nil {
			verb := "get"
			if ref.Name == "" {
				verb = "list"
			}
			if !w.Policy.Holds(ref.Namespace, permission(verb, "*", "*", ref.Name)) {
				return forbid("%s has a paramRef: that needs the verb %s on all resources where it points", w.subject(), verb)
			}
		}
		return nil
	},
}

// claim is the check for the parts of a ResourceClaim's status that belong to the scheduler and to drivers.
var claim = &secondaryCheck{
	alwaysAllowed: func(w *Write) bool { return mayBindClaims(w) && mayUpdateDevices(w) },
	check: func(w *Write, current *object, ask Ask) error {
		old, _, err := stored(w.Path, ask)
		switch {
		case err != nil:
			return err
		case !mayBindClaims(w) && (old == nil ||
			!reflect.DeepEqual(old.Status.Allocation, current.Status.Allocation) ||
			!reflect.DeepEqual(old.Status.ReservedFor, current.Status.ReservedFor)):
			return forbid("changing status.allocation or status.reservedFor needs the verb %s on resourceclaims/binding in all namespaces", w.Info.Verb)
		case !mayUpdateDevices(w) && (old == nil || !reflect.DeepEqual(old.Status.Devices, current.Status.Devices)):
			return forbid("changing status.devices needs the verb arbitrary-node:%s on resourceclaims/driver", w.Info.Verb)
		}
		return nil
	},
}

func mayBindClaims(w *Write) bool {
	return w.Policy.Holds("", permission(w.Info.Verb, devices, "resourceclaims/binding", ""))
}

func mayUpdateDevices(w *Write) bool {
	return w.Policy.Holds(w.Info.Namespace, permission("arbitrary-node:"+w.Info.Verb, devices, "resourceclaims/driver", ""))
}
