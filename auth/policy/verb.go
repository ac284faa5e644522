package policy

import "slices"

// Verb returns the verb that a policy has to allow. That is usually the API server's own verb. If
// that verb understates what the request does, Verb returns create, and the policy has to allow
// both. Verb returns "" if no policy can allow the request.
//
// exec, attach, portforward and proxy need create whatever their method is, because the API server
// accepts a GET for each of them. Reading the ephemeralcontainers of a pod or the token of a
// service account also needs create, and so does every upgrade other than a watch or a pod's log.
func (r *Request) Verb() string {
	verb := r.serverVerb()
	switch {
	case r.reachesWorkload():
		return create
	case verb != "" && r.needsCreate(verb):
		return create
	}
	return verb
}

// create is the verb of requests that change something, whatever their method is.
const create = "create"

// serverVerb returns the API server's verb, or "" if no policy can allow it.
func (r *Request) serverVerb() string {
	info := r.Info
	if info == nil {
		return ""
	}
	if knownVerb(info.Verb, info.IsResourceRequest) {
		return info.Verb
	}
	return ""
}

// knownVerb reports whether the API server authorizes a verb, for resources or for non-resource URLs.
func knownVerb(verb string, forResources bool) bool {
	if requestVerb(verb, forResources) {
		return true
	}
	return forResources && SecondVerb(verb)
}

// needsCreate reports whether a request that stays within the API server needs
// create nevertheless.
func (r *Request) needsCreate(verb string) bool {
	info := r.Info
	core := info.IsResourceRequest && info.APIGroup == ""
	isCore := func(resource, subresource string) bool {
		return core && info.Resource == resource && info.Subresource == subresource
	}
	watch := info.IsResourceRequest && verb == "watch"
	if r.Upgrade && !watch && !isCore("pods", "log") {
		return true
	}
	return reads(verb) && (isCore("pods", "ephemeralcontainers") || isCore("serviceaccounts", "token"))
}

// reachesWorkload reports whether the request runs something in a pod or connects to something
// behind the API server, in any group: KubeVirt and others use the same names.
func (r *Request) reachesWorkload() bool {
	if r.Info == nil || !r.Info.IsResourceRequest {
		return false
	}
	return slices.Contains(sessions, r.Info.Subresource) || r.Info.Subresource == "proxy" ||
		r.Info.Verb == "proxy" // the deprecated /api/v1/proxy/…
}

// opensSession reports whether the request is the GET of an exec, attach or portforward over
// WebSocket. It does the same as the POST over SPDY, so create alone allows both.
func (r *Request) opensSession() bool {
	return r.Info.Verb == "get" && slices.Contains(sessions, r.Info.Subresource)
}

// sessions are the subresources for which GET and POST do the same.
var sessions = []string{"exec", "attach", "portforward"}

// reads reports whether a verb, or an HTTP method in lower case, only reads.
func reads(verb string) bool {
	switch verb {
	case "get", "list", "watch", "head", "options":
		return true
	}
	return false
}
