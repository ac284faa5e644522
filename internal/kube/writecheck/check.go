package writecheck

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"k8s.io/apiserver/pkg/endpoints/request"

	"github.com/kuberelay/kuberelay/auth/policy"
)

// MaxBody is the largest body that API servers accept, and so the largest that is checked.
const MaxBody = 3 << 20

// Write is a request that a rule of the policy allows.
type Write struct {
	Policy      *policy.Policy
	Info        *request.RequestInfo
	Method      string
	Path, Query string // escaped, as they go upstream
	ContentType string
	// Owner says which server stores the resource. It may block, so it is called only if a dry run
	// depends on it. [Write.Check] requires it.
	Owner func() Owner

	prefix string // a gateway's part of Path, which Info does not have
}

// BehindGateway returns the write as the API server sees it, if a gateway removes a prefix from its path. info is
// one of [policy.Request.BehindGateway].
func (w Write) BehindGateway(info *request.RequestInfo) Write {
	// A canonical path has no encoded slash, so it has the same segments before and after decoding.
	segments := strings.Split(w.Path, "/")
	w.prefix = strings.Join(segments[:len(segments)-strings.Count(info.Path, "/")], "/")
	w.Info = info
	return w
}

// Owner is the kind of server that stores a resource.
type Owner int

const (
	// UnknownOwner means that the cluster's APIServices cannot be listed, or lack the group.
	UnknownOwner Owner = iota
	// KubeAPIServer is the only owner with which a client's dry run is trusted.
	KubeAPIServer
	// AggregatedServer may execute a dry run as a real write, so it is never sent one.
	AggregatedServer
)

// Ask sends a request to the cluster as the user of the write, with the write's header fields,
// and returns the response in JSON.
type Ask func(method, target string, body []byte) (code int, response []byte, err error)

// Refusal is why a write must not be sent.
type Refusal struct {
	// Code is 403 if the policy does not allow the write, 400 or 415 if the body cannot be read,
	// or else the cluster's response to a dry run or read.
	Code    int
	Message string
	// Status is the cluster's response to a dry run or read; nil: the refusal is kuberelay's.
	Status []byte
	// ByRules is the policy's decision if Message is its reason, as for a request that no rule allows.
	ByRules *policy.Decision
}

func (r *Refusal) Error() string { return r.Message }

func forbid(format string, args ...any) error {
	return &Refusal{Code: http.StatusForbidden, Message: fmt.Sprintf(format, args...)}
}

// Needed reports whether the write must go through [Write.Check], because it may need permissions that the
// policy lacks. It is cheap.
func (w *Write) Needed() bool {
	return w.OnlyAsDryRun() || w.lacksAnyNamespace() || w.lacksCreate() || w.requiredCheck() != nil || w.lacksUnsafeDelete()
}

// Check authorizes a write for which [Write.Needed] is true, and returns the body to send instead of the
// client's. The error is a [*Refusal], or an error from ask.
func (w *Write) Check(body []byte, ask Ask) ([]byte, error) {
	if w.OnlyAsDryRun() {
		body, err := w.checkDryRun(body)
		dry := *w
		dry.Policy = w.Policy.ForDryRuns()
		if err != nil || !dry.Needed() {
			return body, err
		}
		return dry.Check(body, ask)
	}
	if w.lacksAnyNamespace() {
		return w.checkNamespace(body)
	}
	if w.lacksUnsafeDelete() {
		return body, w.checkDelete(body)
	}
	secondary := w.requiredCheck()
	if w.Method == http.MethodPost { // the result does not depend on a stored object
		result, _, err := w.dryRun(body, ask)
		if err != nil {
			return nil, err
		}
		return body, secondary.check(w, result, ask)
	}
	d, err := readDocument(w.ContentType, body)
	if err != nil {
		return nil, err
	}
	if uid := d.uid(); uid != "" && secondary == nil {
		return d.with(uid, "")
	}
	if w.Owner() == AggregatedServer {
		return nil, forbid("the request may create %s, which needs the verb create: add it to the policy, or set metadata.uid to that of the existing object", w.subject())
	}
	if body, err = d.with("", ""); err != nil { // the dry run must use the same encoding as the real write
		return nil, err
	}
	result, created, err := w.dryRun(body, ask)
	switch {
	case err != nil:
		return nil, err
	case created && !w.allows("create"):
		return nil, forbid("%s does not exist, and no rule of the policy allows create", w.subject())
	case secondary == nil:
		return d.with(result.Metadata.UID, "")
	}
	if err := secondary.check(w, result, ask); err != nil || created {
		return body, err
	}
	return d.with(result.Metadata.UID, result.Metadata.ResourceVersion)
}

// dryRun returns the object as it would be after the write.
func (w *Write) dryRun(body []byte, ask Ask) (result *object, created bool, err error) {
	code, response, err := ask(w.Method, strings.TrimSuffix(w.Path+"?dryRun=All&"+w.Query, "&"), body)
	created = code == http.StatusCreated
	switch {
	case err != nil:
		return nil, false, err
	case code != http.StatusOK && !created:
		return nil, false, responseError("a dry run of the request", code, response)
	}
	result = objectOf(response, w.requiredCheck() != nil)
	showsObject := result != nil && (created || result.Metadata.UID != "")
	if !showsObject {
		return nil, false, forbid("the cluster's response to a dry run does not show what the request would do to %s", w.subject())
	}
	return result, created, nil
}

// responseError returns the error for an unsuccessful response to one of the check's own requests. The
// cluster's Status is passed on, so that the client can tell whether to retry.
func responseError(what string, code int, response []byte) error {
	if code >= http.StatusBadRequest && json.Valid(response) {
		return &Refusal{Code: code, Message: "the cluster refuses " + what, Status: response}
	}
	return fmt.Errorf("%s returned HTTP %d", what, code)
}

// lacksCreate reports whether the write creates a missing object, which the policy does not allow.
// Few kinds are created by a PUT, but which ones differs by version and server. Of subresources,
// only the status of a service creates one.
//
// Source: k8s.io/apiserver, endpoints/handlers/update.go and patch.go; AllowCreateOnUpdate in
// k8s.io/kubernetes/pkg/registry.
func (w *Write) lacksCreate() bool {
	info := w.Info
	if info.Verb != "update" && !IsApply(info.Verb, w.ContentType) {
		return false
	}
	if info.Subresource == "" {
		return !w.allows("create")
	}
	isServiceStatus := info.APIGroup == "" && w.resource() == "services/status"
	return isServiceStatus && !w.allows("create")
}

// IsApply reports whether a request is a server-side apply, which creates its object if that is missing.
func IsApply(verb, contentType string) bool {
	return verb == "patch" && strings.HasPrefix(mediaType(contentType), "application/apply-patch")
}

// lacksAnyNamespace reports whether the write is the POST of a namespace, and the policy allows
// that only for some names.
func (w *Write) lacksAnyNamespace() bool {
	return w.Info.Verb == "create" && w.Info.APIGroup == "" && w.resource() == "namespaces" && !w.allows("create")
}

// checkNamespace refuses a new namespace unless the policy names it in full.
func (w *Write) checkNamespace(body []byte) ([]byte, error) {
	d, err := readDocument(w.ContentType, body)
	if err != nil {
		return nil, err
	}
	if name := d.name(); name == "" || !w.Policy.Holds(name, permission("create", "", "namespaces", name)) {
		return nil, forbid("the namespace %.200q cannot be created: only one that is named in full can", name)
	}
	return d.with("", "")
}

const (
	unsafeDelete = "unsafe-delete-ignore-read-errors"
	unsafeOption = "ignoreStoreReadErrorWithClusterBreakingPotential"
)

func (w *Write) lacksUnsafeDelete() bool {
	return w.Info.IsResourceRequest && w.Info.Verb == "delete" && w.Info.Subresource == "" && !w.allows(unsafeDelete)
}

// checkDelete refuses the deletion of an object that the API server cannot read.
//
// Source: k8s.io/apiserver, endpoints/handlers/delete.go.
func (w *Write) checkDelete(body []byte) error {
	query, _ := url.ParseQuery(w.Query) // the API server skips the same parameters
	unsafe := query.Has(unsafeOption)
	if len(body) > 0 {
		d, err := readDocument(w.ContentType, body)
		if err != nil {
			return err
		}
		unsafe = d.deletesUnsafely()
	}
	if unsafe {
		return forbid("%s needs the verb %s on %s, and no rule of the policy allows it",
			unsafeOption, unsafeDelete, w.subject())
	}
	return nil
}

// allows reports whether the policy allows a verb on the object of the write.
func (w *Write) allows(verb string) bool {
	return w.Policy.Holds(w.Info.Namespace, permission(verb, w.Info.APIGroup, w.resource(), w.Info.Name))
}

// permission returns a rule for one verb. An empty name means all objects.
func permission(verb, group, resource, name string) policy.Rule {
	return policy.Rule{
		Verbs: []string{verb}, APIGroups: []string{group}, Resources: []string{resource}, ResourceNames: []string{name},
	}
}

func (w *Write) resource() string {
	if w.Info.Subresource == "" {
		return w.Info.Resource
	}
	return w.Info.Resource + "/" + w.Info.Subresource
}

// subject names the object of the write for a message.
func (w *Write) subject() string {
	return fmt.Sprintf("%.200q", strings.TrimSuffix(w.Info.Resource+"/"+w.Info.Name, "/"))
}
