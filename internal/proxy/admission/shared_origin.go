package admission

import (
	"net/http"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
)

// checkNotBrowser refuses a request that a web page makes a browser send. Browsers are never clients of
// a shared listener.
func (in *incoming) checkNotBrowser() bool {
	r := in.r
	ofSite := slices.ContainsFunc(r.Header["Sec-Fetch-Site"], func(site string) bool { return site != "none" })
	if ofSite || len(r.Header["Origin"]) > 0 && !originIsFromProgram(r) {
		in.deny(admin.DeniedCrossSite, answer.Forbidden("CrossSite", "the request looks like one of a web page, by its Origin or Sec-Fetch-Site header; a program may send an Origin only with a WebSocket, and only the host that it calls"))
		return false
	}
	return true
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
// them there. So an Origin passes only on a WebSocket handshake, only if it is the
// request's own Host, but for case, and only without any of these signs. A program
// that shows one of them is refused.
//
// The scheme may be either: websocket-client before 1.3 says http over TLS.
func originIsFromProgram(r *http.Request) bool {
	origin := r.Header["Origin"]
	if len(origin) != 1 || r.Method != http.MethodGet || !strings.EqualFold(forward.UpgradeProtocol(r), "websocket") {
		return false
	}
	scheme, authority, ok := strings.Cut(origin[0], "://")
	if !ok || scheme != "http" && scheme != "https" || authority == "" || !strings.EqualFold(authority, r.Host) {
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
