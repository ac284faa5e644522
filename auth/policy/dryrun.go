package policy

import (
	"net/url"
	"slices"

	"k8s.io/apiserver/pkg/endpoints/request"
)

// AsksForDryRun reports whether a raw query asks for a dry run, in a way that API servers of all
// versions read alike.
func AsksForDryRun(rawQuery string) bool {
	query, err := url.ParseQuery(rawQuery)
	return err == nil && IsDryRun(query["dryRun"])
}

// IsDryRun reports whether the values of the option dryRun ask for one.
func IsDryRun(values []string) bool {
	return len(values) > 0 && !slices.ContainsFunc(values, func(value string) bool { return value != "All" })
}

// mayBeDryRun reports whether a request is a write that asks for a dry run, or may ask for one in
// its body.
func mayBeDryRun(info *request.RequestInfo, rawQuery string) bool {
	switch info.Verb {
	case "delete", "deletecollection":
		return info.IsResourceRequest
	case "create", "update", "patch":
		return info.IsResourceRequest && rawQuery != "" && AsksForDryRun(rawQuery)
	}
	return false
}

// dryRunIsHonored reports whether kube-apiserver is known to store nothing, start nothing and
// issue nothing for a dry run of the request. Subresources have handlers of their own, and some
// ignore the option: a dry run of serviceaccounts/token returns a valid token, and one of pods/exec
// runs the command. Reviews ignore it too.
//
// Source: k8s.io/apiserver, registry/generic/registry/dryrun.go.
func (r *Request) dryRunIsHonored() bool {
	info := r.Info
	return !r.Upgrade && slices.Contains([]string{"", "status", "scale"}, info.Subresource) &&
		info.APIGroup != "authentication.k8s.io" && info.APIGroup != "authorization.k8s.io"
}

// ForDryRuns returns the policy that applies to dry runs, which includes the rules of
// [Config.DryRuns]. It returns p itself if dry runs are treated like other requests.
func (p *Policy) ForDryRuns() *Policy {
	if p.dryRuns != nil {
		return p.dryRuns
	}
	for i, outer := range p.within {
		if wider := outer.ForDryRuns(); wider != outer {
			with := *p
			with.within = slices.Clone(p.within)
			with.within[i] = wider
			return with.ForDryRuns()
		}
	}
	return p
}

// dryRunHint says why a policy that allows dry runs refuses one. It returns "" for other requests.
func (d Decision) dryRunHint() string {
	if d.policy.dryRuns == nil || !d.request.MayBeDryRun || d.request.dryRunIsHonored() {
		return ""
	}
	return "; the API server is not known to honor a dry run of it"
}
