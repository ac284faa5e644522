package policy

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"k8s.io/apiserver/pkg/endpoints/request"
)

// A gateway, or another kuberelay, serves the API below a prefix, as in /clusters/prod/api/v1/secrets. Kubernetes
// reads such a path as a non-resource URL, so a rule for all URLs would allow every resource.

// maxPrefixes bounds the work for one path. A rule for all URLs does not allow a path with more possible prefixes.
const maxPrefixes = 16

// checkBehindGateway takes a decision that allows a non-resource URL. Unless a rule names that URL or its prefix, the
// rules must also allow each resource request that the path is without a prefix.
func (p *Policy) checkBehindGateway(d Decision) Decision {
	r := d.request
	rests := apiPaths(r.Info.Path)
	if len(rests) == 0 || p.rulesNameURL(r) {
		return d
	}
	if len(rests) > maxPrefixes {
		d.Allowed = false
		d.Rule = -1
		return d
	}
	for _, info := range r.BehindGateway() {
		// Only rules count: below a prefix, no body is checked for a dry run, and no list of namespaces is filtered.
		if behind := p.decideByRules(&Request{Info: info, Upgrade: r.Upgrade}); !behind.Allowed {
			return behind
		}
	}
	return d
}

// BehindGateway returns each resource request that a request for a non-resource URL is without a prefix. Their paths
// are what follows that prefix.
func (r *Request) BehindGateway() (infos []*request.RequestInfo) {
	if r.Info.IsResourceRequest {
		return nil
	}
	rests := apiPaths(r.Info.Path)
	for _, rest := range rests[:min(len(rests), maxPrefixes)] {
		// The verb of a non-resource request is its method in lower case.
		info, err := factory.NewRequestInfo(&http.Request{
			Method: strings.ToUpper(r.Info.Verb), URL: &url.URL{Path: rest, RawQuery: r.query},
		})
		if err != nil || !info.IsResourceRequest {
			continue
		}
		infos = append(infos, info)
		if _, tail := cutProxyTail(rest); tail != "" {
			break // the remaining paths are for the server behind the proxy
		}
	}
	return infos
}

// NamesURL reports whether the policy, and each of [Config.Within], allows a non-resource URL by a pattern other
// than "*" and "/*". The rules for resources then do not apply to [Request.BehindGateway].
func (p *Policy) NamesURL(r *Request) bool {
	return p.rulesNameURL(r) && !slices.ContainsFunc(p.within, func(outer *Policy) bool { return !outer.NamesURL(r) })
}

func (p *Policy) rulesNameURL(r *Request) bool {
	return p.namesURL(r.Info.Path, r.Verb()) && p.namesURL(r.Info.Path, r.serverVerb())
}

// apiPaths returns each rest of a path that follows a prefix, and begins with /api/v1/ or /apis/.
func apiPaths(path string) (rests []string) {
	for i := 1; i < len(path); i++ {
		if rest := path[i:]; strings.HasPrefix(rest, "/api/v1/") || strings.HasPrefix(rest, "/apis/") {
			rests = append(rests, rest)
		}
	}
	return rests
}

// namesURL reports whether a rule allows the verb on a path by a pattern other than "*" and "/*".
func (p *Policy) namesURL(path, verb string) bool {
	bit := verbBit(verb)
	names := func(u urlPattern) bool { return len(u.path) > len("/") && u.matches(path) }
	return slices.ContainsFunc(p.rules, func(r rule) bool { return r.verbs&bit == bit && slices.ContainsFunc(r.urls, names) })
}

// mayNameGateway reports whether a URL of a rule may name a gateway's prefix, and so allow more than "*" does.
// The paths of an API server itself do not.
func mayNameGateway(url string) bool {
	switch first, _, _ := strings.Cut(strings.TrimPrefix(url, "/"), "/"); first {
	case every, "api", "apis", "openapi", "healthz", "livez", "readyz", "version", "logs",
		"metrics", "debug", "openid", ".well-known", "configz", "flagz", "statusz":
		return false
	}
	return strings.HasSuffix(url, every) || len(apiPaths(url)) > 0
}
