package policy

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apiserver/pkg/endpoints/request"
)

// Question describes a hypothetical request, as in kubectl auth can-i.
type Question struct {
	Verb string
	// Resource is "RESOURCE", "RESOURCE.GROUP", or the path of a non-resource URL.
	Resource    string
	Subresource string
	Namespace   string
	Name        string
}

// Request returns the request as the API server would see it. It returns an error if policies do
// not know the verb.
func (q Question) Request() (*Request, error) {
	path := strings.HasPrefix(q.Resource, "/")
	if !requestVerb(q.Verb, !path) && (path || !SecondVerb(q.Verb)) {
		verbs := verbsOf(!path)
		return nil, fmt.Errorf("unknown verb %s: the verbs are %s", quote(q.Verb), strings.Join(verbs[:len(verbs)-1], ", "))
	}
	if path { // the path may be a resource's
		r, err := Parse(strings.ToUpper(q.Verb), q.Resource, "", false)
		return &Request{Info: r.Info}, err // only Info: a question has no body that could make it a dry run or name a namespace
	}
	resource, group, _ := strings.Cut(q.Resource, ".")
	switch {
	case resource == "namespaces" && group == "":
		q.Namespace = q.Name // as in the path of the request
	case builtinClusterScoped(group, resource) && !SecondVerb(q.Verb): // bind is checked in a binding's namespace
		q.Namespace = "" // kubectl auth can-i sends its context's namespace with every question
	}
	return &Request{Info: &request.RequestInfo{
		IsResourceRequest: true, Verb: q.Verb, APIGroup: group, Resource: resource,
		Subresource: q.Subresource, Namespace: q.Namespace, Name: q.Name,
	}}, nil
}

// WithoutNamespace returns the question in the form that it would have for a cluster-wide resource.
func (r *Request) WithoutNamespace() *Request {
	info := *r.Info
	if !SecondVerb(info.Verb) && (info.Resource != "namespaces" || info.APIGroup != "") { // see [Question.Request]
		info.Namespace = ""
	}
	return &Request{Info: &info}
}

// GroupsOf returns the API groups that a policy's rules name together with the resource.
func (c Config) GroupsOf(resource string) (groups []string) {
	for _, r := range c.Rules {
		for _, named := range r.Resources {
			if name, _, _ := strings.Cut(named, "/"); name != resource {
				continue
			}
			for _, group := range r.APIGroups {
				if group != every && !slices.Contains(groups, group) {
					groups = append(groups, group)
				}
			}
		}
	}
	return groups
}
