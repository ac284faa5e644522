package accesscontrol

import (
	"net/http"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// checkNotBrowser refuses a request that a web page makes a browser send.
//
// A listener for graphical clients admits such a request if it has an Authorization header.
// Authentication then requires a valid bearer token. A browser never adds a token by itself, whereas it
// presents its certificate and uid for any page. A proxy subresource is refused regardless of who sent
// the browser there: the graphical client would serve the pod's page from its own origin, and add the
// token to that page's requests.
func (in *incoming) checkNotBrowser(escaped string) bool {
	r := in.r
	fromSite := slices.ContainsFunc(r.Header["Sec-Fetch-Site"], func(site string) bool { return site != "none" })
	fromPage := fromSite
	if !fromSite && len(r.Header["Origin"]) > 0 {
		fromPage = !originIsFromProgram(r)
	}
	// A graphical client's request must not reach a proxy subresource even if Sec-Fetch-Site is none, as it
	// is for a typed address or a link in another program.
	viaGraphicalClient := in.listener.Shared.GraphicalClients &&
		len(r.Header["Sec-Fetch-Site"]) > 0 && len(r.Header["Authorization"]) > 0
	if !fromPage && !viaGraphicalClient {
		return true
	}
	var advice string
	switch {
	case usesProxy(r.Method, trimCluster(escaped)):
		advice = "such a request cannot use a proxy subresource, because the pod's page could then use your permissions; use kubectl port-forward"
	case !in.listener.Shared.GraphicalClients:
		advice = "a program may send an Origin only with a WebSocket, and only the host that it calls; a graphical client such as Headlamp needs a listener with graphicalClients"
	case len(r.Header["Authorization"]) == 0:
		advice = "such a request needs a token in Authorization, because a browser presents a certificate or its user ID for any page"
	default:
		// The server may be another kuberelay, as under kuberelay run, and would refuse these.
		delete(r.Header, "Origin")
		delete(r.Header, "Sec-Fetch-Site")
		return true
	}
	in.deny(admin.DeniedCrossSite, localreply.Forbidden("CrossSite",
		"the request looks like one of a web page, by its Origin or Sec-Fetch-Site header; "+advice))
	return false
}

// usesProxy reports whether a request may be for a proxy subresource. A gateway serves resources under
// paths that Kubernetes parses as non-resource paths, so in those any segment named proxy counts.
func usesProxy(method, escaped string) bool {
	request, err := policy.Parse(method, escaped, "", false)
	if err != nil {
		return true
	}
	info := request.Info
	if !info.IsResourceRequest {
		return slices.Contains(strings.Split(info.Path, "/"), "proxy")
	}
	return info.Subresource == "proxy" || info.Verb == "proxy"
}

// originIsFromProgram reports whether a request with an Origin comes from a program and
// not from a web page. Some WebSocket libraries (Python's websocket-client, and
// with it the official Kubernetes client; golang.org/x/net/websocket) send the
// URL that they connect to as the Origin.
//
// The Origin alone proves nothing: a page that a pod serves through …/proxy/ has
// the origin of the API, and its browser runs as the client's user. Nor does the
// absence of Sec-Fetch-Site: Chromium does not send it with WebSockets, no
// browser sends it over plain HTTP to a name other than localhost, and Safari did
// not before 16.4. But every browser sends Sec-WebSocket-Extensions with a
// WebSocket (WHATWG WebSockets, "establish a WebSocket connection"), a User-Agent
// that begins with Mozilla/, and Accept-Language, and a page can change none of
// them there. So an Origin passes only on a WebSocket handshake, only if it equals
// the request's Host (ignoring case), and only without any of these headers. A
// program that sends one of them is refused.
//
// Both http and https are accepted: websocket-client before 1.3 sends http even over TLS.
func originIsFromProgram(r *http.Request) bool {
	origin := r.Header["Origin"]
	if len(origin) != 1 || r.Method != http.MethodGet || !strings.EqualFold(forward.UpgradeProtocol(r), "websocket") {
		return false
	}
	scheme, authority, ok := strings.Cut(origin[0], "://")
	httpScheme := scheme == "http" || scheme == "https"
	if !ok || !httpScheme || authority == "" || !strings.EqualFold(authority, r.Host) {
		return false
	}
	for name, values := range r.Header {
		switch name {
		case "Sec-Websocket-Key", "Sec-Websocket-Version", "Sec-Websocket-Protocol":
		case "Accept-Language":
			return false
		case "User-Agent":
			if strings.Contains(strings.Join(values, " "), "Mozilla/") {
				return false
			}
		default:
			// Scripts cannot set fields that begin with Sec-; browsers do, and will add more.
			if strings.HasPrefix(name, "Sec-") {
				return false
			}
		}
	}
	return true
}
