package policy

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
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
	if len(rests) == 0 {
		return d
	}
	if p.namesURL(r.Info.Path, d.Verb) && p.namesURL(r.Info.Path, r.serverVerb()) {
		return d
	}
	if len(rests) > maxPrefixes {
		d.Allowed = false
		d.Rule = -1
		return d
	}
	for _, rest := range rests {
		// The verb of a non-resource request is its method in lower case.
		info, err := factory.NewRequestInfo(&http.Request{
			Method: strings.ToUpper(r.Info.Verb), URL: &url.URL{Path: rest, RawQuery: r.query},
		})
		if err != nil || !info.IsResourceRequest {
			continue
		}
		// Only rules count: below a prefix, no body is checked for a dry run, and no list of namespaces is filtered.
		if behind := p.decideByRules(&Request{Info: info, Upgrade: r.Upgrade}); !behind.Allowed {
			return behind
		}
		if _, tail := cutProxyTail(rest); tail != "" {
			break // the remaining paths are for the server behind the proxy
		}
	}
	return d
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
