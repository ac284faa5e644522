package policy

import (
	"slices"
	"strings"

	"k8s.io/apiserver/pkg/endpoints/request"
)

// find returns the first rule that allows the verb, -1 if none does.
func (p *Policy) find(info *request.RequestInfo, verb string) int {
	bit := verbBit(verb)
	if info.IsResourceRequest && info.Verb == "proxy" {
		// The deprecated /api/v1/proxy/… connects to what it names, as …/proxy does; the
		// permission to create a pod, for example, must not allow that.
		legacy := *info
		legacy.Subresource = "proxy"
		info = &legacy
	}
	for i := range p.rules {
		r := &p.rules[i]
		if r.verbs&bit != bit {
			continue
		}
		if verb == create && p.source[i].coversOnlyByPattern(info) {
			continue
		}
		matchesResource := info.IsResourceRequest && r.matchesResource(info) && !r.excepts(info, verb)
		matchesURL := !info.IsResourceRequest && r.matchesURL(info.Path)
		if matchesResource || matchesURL {
			return i
		}
	}
	return -1
}

// maxHeld bounds the number of permissions in the rules that Holds is asked about.
const maxHeld = 100_000

// Holds reports whether the policy has every permission that the rules give, as RBAC reads them. A "*"
// is held only by a rule that also has "*", and verbs are compared literally. An empty namespace stands
// for the whole cluster. The rules' own Namespaces and Except are ignored. Holds returns false for
// rules with more than 100,000 permissions.
func (p *Policy) Holds(namespace string, rules ...Rule) bool {
	if slices.ContainsFunc(p.within, func(outer *Policy) bool { return !outer.Holds(namespace, rules...) }) {
		return false
	}
	asked := 0
	holds := func(verbs []string, info *request.RequestInfo) bool {
		asked += len(verbs) + 1
		return asked <= maxHeld && !slices.ContainsFunc(verbs, func(verb string) bool { return p.find(info, verb) < 0 })
	}
	for _, r := range rules {
		for _, url := range r.NonResourceURLs {
			if !holds(r.Verbs, &request.RequestInfo{Path: url}) {
				return false
			}
		}
		for _, group := range r.APIGroups {
			for _, resource := range r.Resources {
				info := request.RequestInfo{IsResourceRequest: true, APIGroup: group, Namespace: namespace}
				info.Resource, info.Subresource, _ = strings.Cut(resource, "/")
				for _, info.Name = range orDefault(r.ResourceNames, "") {
					if !holds(r.Verbs, &info) {
						return false
					}
				}
			}
		}
	}
	return true
}

// orDefault returns list, or a list of just word if list is empty.
func orDefault(list []string, word string) []string {
	if len(list) == 0 {
		return []string{word}
	}
	return list
}

func (r *rule) matchesResource(info *request.RequestInfo) bool {
	if !r.groups.has(info.APIGroup) {
		return false
	}
	matched := false
	for i := range r.resources {
		if matched = r.resources[i].matches(info); matched {
			break
		}
	}
	if !matched {
		return false
	}
	if !r.namespaces.none() && (info.Namespace == "" || !r.namespaces.has(info.Namespace)) {
		return false
	}
	if r.names.none() {
		return true
	}
	return info.Name != "" && r.names.has(info.Name)
}

func (r *rule) matchesURL(path string) bool {
	for i := range r.urls {
		if r.urls[i].matches(path) {
			return true
		}
	}
	return false
}

func (p resourcePattern) matches(info *request.RequestInfo) bool {
	if p.resource != every && p.resource != info.Resource {
		return false
	}
	switch p.subresource {
	case info.Subresource:
		return true
	case every:
		return p.resource == every || info.Subresource != ""
	}
	return false
}

func (p urlPattern) matches(path string) bool {
	if p.prefix {
		return strings.HasPrefix(path, p.path)
	}
	return path == p.path
}
