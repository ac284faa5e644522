package policy

import (
	"cmp"
	"slices"

	"k8s.io/apiserver/pkg/endpoints/request"
)

// Policy is a compiled policy. It is immutable and safe for concurrent use.
type Policy struct {
	name   string
	rules  []rule
	source []Rule // the rules before they were compiled
	within []*Policy
	flag   string

	dryRuns           *Policy // has the rules of [Config.DryRuns] too; nil if there are none
	createsNamespaces bool

	listsNamespaces bool // see [Policy.WithNamespaceList]
}

// rule is a compiled Rule.
type rule struct {
	verbs verbSet

	groups     words
	resources  []resourcePattern
	namespaces words // if empty, all namespaces and cluster-wide resources
	names      words // if empty, all names and requests without a name
	except     []Exception

	urls []urlPattern // set only in a rule for non-resource URLs
}

// resourcePattern matches a resource and a subresource; "*" matches any.
type resourcePattern struct{ resource, subresource string }

// urlPattern matches a path, or all paths that begin with it.
type urlPattern struct {
	path   string
	prefix bool
}

// every stands for everything, as in RBAC.
const every = "*"

// words is a set of words, or all words.
type words struct {
	all  bool
	few  []string
	many map[string]struct{} // used instead of few if there are more than maxCompared words

	patterns []string // the words that contain a "*"; only namespaces have them
}

// maxCompared is the number of words up to which comparing them one by one is faster than a map.
const maxCompared = 8

func wordsOf(list []string) words {
	var w words
	if slices.Contains(list, every) {
		return words{all: true}
	}
	if len(list) <= maxCompared {
		w.few = append(w.few, list...)
		return w
	}
	w.many = make(map[string]struct{}, len(list))
	for _, word := range list {
		w.many[word] = struct{}{}
	}
	return w
}

// none reports whether the set is empty, because the field was omitted.
func (w *words) none() bool { return !w.all && w.few == nil && w.many == nil }

func (w *words) has(word string) bool {
	if w.all {
		return true
	}
	if w.many == nil {
		return slices.Contains(w.few, word) || covers(w.patterns, word)
	}
	_, found := w.many[word]
	return found || covers(w.patterns, word)
}

// OwnRights is the [Decision.Rule] of a request that asks the cluster who its own user is, or what
// that user may do. kubectl auth can-i, kubectl auth whoami, k9s and Lens send such requests, which
// store nothing. They need no rule, just as every cluster grants them to all users through the
// ClusterRole system:basic-user.
const OwnRights = -2

// AsksOwnRights reports whether the request asks the cluster what its own user may do, or who
// that is.
func (r *Request) AsksOwnRights() bool { return asksOwnRights(r.Info, r.Verb()) }

func asksOwnRights(info *request.RequestInfo, verb string) bool {
	// An upgrade and a path below /proxy/ need create too, but are not reviews.
	if !info.IsResourceRequest || verb != create || info.Verb != create || info.Subresource != "" {
		return false
	}
	switch info.Resource {
	case "selfsubjectaccessreviews", "selfsubjectrulesreviews":
		return info.APIGroup == "authorization.k8s.io"
	case "selfsubjectreviews":
		return info.APIGroup == "authentication.k8s.io"
	}
	return false
}

// Decide reports whether a rule of the policy allows a request. It denies everything that it does
// not understand: with a nil policy, a request that was not parsed, or a verb that Kubernetes does
// not have.
//
// If the request has [Request.MayBeDryRun] or [Request.CreatesNamespace], what is allowed can also
// depend on its body. The caller has to check that with package writecheck.
func (p *Policy) Decide(r *Request) Decision {
	d := Decision{Rule: -1, policy: p, request: r}
	if p == nil || r == nil {
		return d
	}
	if d.Verb = r.Verb(); d.Verb == "" {
		return d
	}
	if p.dryRuns != nil && r.MayBeDryRun && r.dryRunIsHonored() {
		return p.dryRuns.Decide(r)
	}
	for _, outer := range p.within {
		if theirs := outer.Decide(r); !theirs.Allowed {
			return theirs
		}
	}
	if p.ownNamespaces(r) {
		d.Rule = OwnNamespaces
		d.Allowed = true
		return d
	}
	d = p.decideByRules(r)
	if d.Allowed && !r.Info.IsResourceRequest {
		return p.checkBehindGateway(d)
	}
	return d
}

// decideByRules decides by the policy's own rules, without those for dry runs and without [Config.Within].
func (p *Policy) decideByRules(r *Request) Decision {
	d := Decision{Rule: -1, Verb: r.Verb(), policy: p, request: r}
	if d.Verb == "" {
		return d
	}
	if d.Rule = p.find(r.Info, d.Verb); d.Rule < 0 {
		if asksOwnRights(r.Info, d.Verb) {
			d.Rule = OwnRights
			d.Allowed = true
		} else if r.CreatesNamespace && !r.Upgrade {
			d.Rule = p.namespaceCreator()
			d.Allowed = d.Rule >= 0
		}
		return d
	}
	// RBAC asks for the verb of the method, and for "*" if the method has none.
	if serverVerb := cmp.Or(r.serverVerb(), every); serverVerb != d.Verb && !r.opensSession() && p.find(r.Info, serverVerb) < 0 {
		d.Rule = -1
		d.Verb = serverVerb
		return d
	}
	d.Allowed = true
	return d
}
