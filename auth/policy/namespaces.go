package policy

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apiserver/pkg/endpoints/request"

	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/wildcard"
)

// CheckNamespace returns an error unless text is the name of a namespace, or a pattern in which
// "*" stands for any characters, such as team-a-*.
func CheckNamespace(text string) error {
	if strings.Contains(text, "**") || len(content.IsDNS1123Label(strings.ReplaceAll(text, every, "a"))) > 0 {
		return fmt.Errorf(`%s is not a namespace: use a name in lower case, a pattern such as team-a-*, or "*" for all`, quote(text))
	}
	return nil
}

// covers reports whether one of the names and patterns matches a namespace. If namespace is itself
// a pattern, only a "*" matches its "*", so the result is whether all of its namespaces are matched.
func covers(patterns []string, namespace string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return wildcard.Match(pattern, namespace) })
}

// coversOnlyByPattern reports whether a request is for a namespace itself, which the rule could
// match only by a pattern. Such a rule does not allow create: a server-side apply, whose path is
// inside the new namespace, could otherwise create any number of namespaces.
func (r *Rule) coversOnlyByPattern(info *request.RequestInfo) bool {
	return isNamespace(info) && len(r.Namespaces) > 0 && !slices.Contains(r.Namespaces, info.Namespace)
}

// namespaceCreator returns the first rule that allows creating a namespace that it names in full,
// under [Config.CreatesNamespaces]; -1 if there is none.
func (p *Policy) namespaceCreator() int {
	if !p.createsNamespaces {
		return -1
	}
	for _, name := range p.fullNames() {
		info := request.RequestInfo{IsResourceRequest: true, Resource: "namespaces", Namespace: name, Name: name}
		if i := p.find(&info, create); i >= 0 {
			return i
		}
	}
	return -1
}

// fullNames returns the namespaces that the policy's rules name without a pattern.
func (p *Policy) fullNames() (names []string) {
	for _, r := range p.source {
		names = append(names, r.Namespaces...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return strings.Contains(name, every) })
}

// isNamespace reports whether a request is for the resource namespaces, without a subresource.
func isNamespace(info *request.RequestInfo) bool {
	return info.Resource == "namespaces" && info.APIGroup == "" && info.Subresource == ""
}

// namespacesOf is [wordsOf] for a list that may contain patterns.
func namespacesOf(list []string) words {
	w := wordsOf(list)
	for _, namespace := range list {
		if strings.Contains(namespace, every) {
			w.patterns = append(w.patterns, namespace)
		}
	}
	return w
}

// minimalPatterns sorts names and patterns, and removes those that another one covers.
func minimalPatterns(list []string) []string {
	list = slices.Compact(slices.Sorted(slices.Values(list)))
	patterns := namespacesOf(list).patterns
	return slices.DeleteFunc(list, func(namespace string) bool {
		coversIt := func(pattern string) bool { return pattern != namespace && wildcard.Match(pattern, namespace) }
		return slices.ContainsFunc(patterns, coversIt)
	})
}

// Namespaces returns the names and patterns in the namespaces of the policy's rules, sorted.
func (c Config) Namespaces() (all []string) {
	for _, r := range c.Rules {
		all = append(all, r.Namespaces...)
	}
	return minimalPatterns(all)
}

// Namespaces is [Config.Namespaces].
func (p *Policy) Namespaces() []string { return Config{Rules: p.source}.Namespaces() }

// OwnNamespaces is the [Decision.Rule] of a list or watch of namespaces that is allowed on one
// condition: the caller has to limit the response to [Policy.Namespaces].
const OwnNamespaces = -3

// WithNamespaceList returns a copy of the policy that also allows a list or watch of the namespaces
// that it names: see [OwnNamespaces].
func (p *Policy) WithNamespaceList() *Policy {
	with := *p
	with.listsNamespaces = true
	return &with
}

// HasNamespaceList reports whether the policy is a result of [Policy.WithNamespaceList].
func (p *Policy) HasNamespaceList() bool { return p.listsNamespaces }

// NamespaceListRule returns the rule that the cluster's RBAC must grant to the user who sends a
// request that is allowed as [OwnNamespaces].
func NamespaceListRule() Rule {
	return Rule{Verbs: []string{"list", "watch"}, APIGroups: []string{""}, Resources: []string{"namespaces"}}
}

// ListsNamespaces reports whether the request is a list or watch of namespaces. A watch over
// WebSocket does not count, because kuberelay cannot tell its client that the set has changed.
func (r *Request) ListsNamespaces() bool {
	return r.listsAllNamespaces() && isNamespace(r.Info) && !r.Upgrade
}

// listsAllNamespaces reports whether the request is a list or watch that names no namespace.
func (r *Request) listsAllNamespaces() bool {
	info := r.Info
	return info != nil && info.IsResourceRequest && info.Namespace == "" && (info.Verb == "list" || info.Verb == "watch")
}

// ownNamespaces reports whether the decision about a request is [OwnNamespaces]. If the policy
// names no namespace at all, a rule that allows the whole list takes precedence.
func (p *Policy) ownNamespaces(r *Request) bool {
	if !p.listsNamespaces || !r.ListsNamespaces() {
		return false
	}
	namesNamespaces := slices.ContainsFunc(p.source, func(r Rule) bool { return len(r.Namespaces) > 0 })
	return namesNamespaces || p.find(r.Info, r.Info.Verb) < 0
}

// clusterScoped are Kubernetes' built-in cluster-scoped resources that can be listed.
var clusterScoped = strings.Fields(`apiservices certificatesigningrequests clusterrolebindings clusterroles
	clustertrustbundles componentstatuses csidrivers csinodes customresourcedefinitions deviceclasses devicetaintrules flowschemas
	ingressclasses ipaddresses mutatingadmissionpolicies mutatingadmissionpolicybindings mutatingwebhookconfigurations
	namespaces nodes persistentvolumes priorityclasses prioritylevelconfigurations resourceslices runtimeclasses
	servicecidrs storageclasses storageversionmigrations storageversions validatingadmissionpolicies validatingadmissionpolicybindings
	validatingwebhookconfigurations volumeattachments volumeattributesclasses`)

// builtinClusterScoped reports whether a resource is built into Kubernetes and cluster-scoped.
func builtinClusterScoped(group, resource string) bool {
	builtin, _ := apigroups.Usual(group, resource)
	return builtin && slices.Contains(clusterScoped, resource)
}

// AdvisesNamespace reports whether the refusal's reason tells the client to name a namespace.
func (d Decision) AdvisesNamespace() bool {
	return !d.Allowed && d.policy != nil && d.request != nil && d.namespaceHint() != ""
}

// namespaceHint applies to a list or watch across all namespaces that was refused. It names the
// namespaces in which the request would be allowed. It returns "" for other requests, and if there
// is no such namespace.
func (d Decision) namespaceHint() string {
	if !d.request.listsAllNamespaces() || d.request.ClusterWide ||
		builtinClusterScoped(d.request.Info.APIGroup, d.request.Info.Resource) {
		return ""
	}
	var allowed []string
	info := *d.request.Info
	for _, r := range d.policy.source {
		for _, info.Namespace = range r.Namespaces {
			if d.policy.find(&info, d.Verb) >= 0 {
				allowed = append(allowed, info.Namespace)
			}
		}
	}
	if len(allowed) == 0 {
		return ""
	}
	return " in all namespaces; try one of these with --namespace: " + message.ListFirst(MaxNamed, minimalPatterns(allowed))
}

// MaxNamed is how many namespaces a refusal names.
const MaxNamed = 20
