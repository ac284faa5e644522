package policy

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apiserver/pkg/endpoints/request"
)

// Decision is the result of checking a request against a policy.
type Decision struct {
	// Allowed says whether a rule allows the request. The zero Decision denies.
	Allowed bool
	// Rule is the index of the rule that allows the request. It is [OwnRights] or [OwnNamespaces]
	// for a request that needs no rule, and -1 for a denied one.
	Rule int
	// Verb is the verb that the request needs. In a denial, it is the verb that no rule allows. It
	// is "" if no policy can allow the request's verb. See [Request.Verb].
	Verb string

	policy  *Policy
	request *Request
}

// Reason explains the decision in a sentence, for the response to the client or the audit log:
//
//	get pods/exec "web" in namespace "a" needs the verb create, and no rule of policy "read-only" allows it
//
// It quotes only the fields of RequestInfo, with limited length, and nothing from the query.
func (d Decision) Reason() string {
	reason, hint := d.Explain()
	return reason + hint
}

// Explain returns the two parts of [Decision.Reason]. The hint, which may be empty, helps the client to change the
// request. It begins with its own separator.
func (d Decision) Explain() (reason, hint string) {
	if d.policy == nil || d.request == nil || d.request.Info == nil {
		return "no policy allows it", ""
	}
	subject := subject(d.request.Info)
	verb := d.request.Info.Verb
	switch {
	case d.Allowed && d.Rule == OwnRights:
		return "every client may ask for its own rights", ""
	case d.Allowed && d.Rule == OwnNamespaces:
		return fmt.Sprintf("listNamespaces allows %s on the namespaces that policy %q names", d.Verb, d.policy.name), ""
	case d.Allowed:
		return fmt.Sprintf("rules[%d] of policy %q allows %s on %s", d.Rule, d.policy.name, d.Verb, subject), ""
	case d.Verb == "":
		return fmt.Sprintf("no policy can allow the method of the request for %s", subject), ""
	case d.policy.flag != "":
		return fmt.Sprintf("%s refuses %s on %s", d.policy.flag, d.Verb, subject), d.namespaceHint() + d.dryRunHint()
	case d.exceptingRule() >= 0:
		return fmt.Sprintf("rules[%d] of policy %q excludes %s on %s, and no other rule allows it",
			d.exceptingRule(), d.policy.name, d.Verb, subject), ""
	case verb == "":
		return fmt.Sprintf("%s needs the verb %s, and no rule of policy %q allows it", subject, d.Verb, d.policy.name), ""
	case d.Verb != verb:
		return fmt.Sprintf("%s %s needs the verb %s, and no rule of policy %q allows it",
			plain(verb), subject, d.Verb, d.policy.name), ""
	}
	return fmt.Sprintf("no rule of policy %q allows %s on %s", d.policy.name, d.Verb, subject), d.namespaceHint()
}

// exceptingRule returns the first rule that would allow the missing verb if it had no exceptions, or -1
// if there is none.
func (d Decision) exceptingRule() int {
	info := d.request.Info
	bit := verbBit(d.Verb)
	return slices.IndexFunc(d.policy.rules, func(r rule) bool {
		return r.verbs&bit == bit && r.matchesResource(info) && r.excepts(info, d.Verb)
	})
}

// subject names what a request is for, as kubectl would: pods/exec "web" in
// namespace "a".
func subject(info *request.RequestInfo) string {
	if !info.IsResourceRequest {
		return "the path " + quote(info.Path)
	}
	var b strings.Builder
	b.WriteString(plain(info.Resource))
	if info.APIGroup != "" {
		b.WriteString("." + plain(info.APIGroup))
	}
	if info.Subresource != "" {
		b.WriteString("/" + plain(info.Subresource))
	}
	if info.Name != "" {
		b.WriteString(" " + quote(info.Name))
	}
	if info.Namespace != "" {
		b.WriteString(" in namespace " + quote(info.Namespace))
	}
	return b.String()
}

// plain returns an ordinary lower-case word unchanged, and quotes anything else.
func plain(word string) string {
	for i := range len(word) {
		if c := word[i]; (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '.' {
			return quote(word)
		}
	}
	if word == "" || len(word) > maxQuoted {
		return quote(word)
	}
	return word
}
