package target

import "net/http"

// Safe reports whether sending the request twice changes nothing: GET and HEAD
// (RFC 9110, section 9.2.1), dry runs and reviews. Callers must exclude upgrades,
// which are never safe: a WebSocket exec is a GET (KEP-4006).
func (t Target) Safe(method, rawQuery string) bool {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return true
	}
	return t.review() || (t.IsResource && !t.ReachesBeyond() && queryValue(rawQuery, "dryRun") == "All")
}

// review reports whether a POST only asks a question: SubjectAccessReview,
// TokenReview and their relatives store nothing.
func (t Target) review() bool {
	if t.Verb != "create" {
		return false
	}
	switch t.Group {
	case "authorization.k8s.io":
		switch t.Resource {
		case "subjectaccessreviews", "selfsubjectaccessreviews", "localsubjectaccessreviews", "selfsubjectrulesreviews":
			return true
		}
	case "authentication.k8s.io":
		return t.Resource == "tokenreviews" || t.Resource == "selfsubjectreviews"
	}
	return false
}
