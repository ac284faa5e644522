package policy

import (
	"net/http"
	"net/url"

	"golang.org/x/net/http/httpguts"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/endpoints/request"
)

// Request is what a policy decides on.
type Request struct {
	// Info is Kubernetes' reading of the request: group, resource, namespace,
	// name, and the verb that the API server itself will see.
	Info *request.RequestInfo
	// Upgrade is true if the connection is to become a WebSocket or SPDY connection.
	Upgrade bool
	// MayBeDryRun is true for a write whose query asks for a dry run, and for every DELETE, which
	// can ask for one in its body.
	MayBeDryRun bool
	// CreatesNamespace is true for the POST of a namespace, whose name is only in the body.
	CreatesNamespace bool
	// ClusterWide is true if the cluster has said that the resource is in no namespace. It only
	// changes the advice in a refusal.
	ClusterWide bool

	query string // raw; see [Policy.checkBehindGateway]
}

// factory reads requests as the API server does. An API server has no other
// prefixes, and the core group is its only one without a group in the path.
var factory = request.RequestInfoFactory{
	APIPrefixes:          sets.NewString("api", "apis"),
	GrouplessAPIPrefixes: sets.NewString("api"),
}

// maxParameters is how many parameters a query may have. From 10,000 on, net/url parses none of them,
// whereas its older versions parse all.
const maxParameters = 1000

// Parse reads a request from the method, the escaped path and the raw query exactly as they are sent
// upstream. It returns a *PathError for a path that is not [Canonical], a method or a query that is not
// valid in a request line, or a path that ends before its resource.
func Parse(method, escapedPath, rawQuery string, upgrade bool) (Request, error) {
	path, err := decode(escapedPath)
	if err != nil {
		return Request{}, err
	}
	if !validMethod(method) {
		return Request{}, &PathError{escapedPath, "the method " + quote(method) + " is not valid"}
	}
	if reason := queryProblem(rawQuery); reason != "" {
		return Request{}, &PathError{escapedPath, reason}
	}
	info, err := factory.NewRequestInfo(&http.Request{
		Method: method,
		URL:    &url.URL{Path: path, RawPath: escapedPath, RawQuery: rawQuery},
	})
	if err != nil { // Its text is not passed on, because it contains the query.
		return Request{}, &PathError{escapedPath, "ends where the name of a resource must follow"}
	}
	return Request{
		Info: info, Upgrade: upgrade, MayBeDryRun: mayBeDryRun(info, rawQuery),
		CreatesNamespace: info.Verb == create && isNamespace(info) && info.Name == "",
		query:            rawQuery,
	}, nil
}

// validMethod reports whether a method is a token (RFC 9110, section 5.6.2).
func validMethod(method string) bool {
	switch method { // fast path for the common methods
	case http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodHead:
		return true
	}
	for _, c := range method {
		if !httpguts.IsTokenRune(c) {
			return false
		}
	}
	return method != ""
}

// queryProblem returns the problem of a raw query, "" if there is none.
func queryProblem(query string) string {
	parameters := 1
	for i := range len(query) {
		switch c := query[i]; {
		case c <= ' ' || c == 0x7f:
			return "the query has a space or a control character"
		case c == '#':
			return `the query has a "#" that is not percent-encoded`
		case c == '&':
			parameters++
		}
	}
	if parameters > maxParameters {
		return "the query has more than 1000 parameters"
	}
	return ""
}
