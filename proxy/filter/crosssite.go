package filter

import (
	"net/http"
	"strings"
)

// CrossSite reports whether a browser made the request on behalf of a page that this listener did
// not serve. Such a request must be refused, because it would act with the user's credential. host
// is the request's Host.
//
// If the request has Sec-Fetch-Site (W3C Fetch Metadata), which no page can forge, that header
// comes first. The value same-origin passes, and none (an address that the user typed) passes if
// Origin does too. The values same-site and cross-site, and any unknown value, do not. So a link on
// another site is refused too, because even a GET can reach a service behind …/proxy/ that acts on it.
//
// Otherwise each Origin (RFC 6454) must be http or https on host itself, which is what a page
// served under the static prefix sends. The origin null, of sandboxed pages and local files, never
// passes. This rule covers WebSockets, which browsers open to any site without a preflight request.
// Clients that are not browsers send neither header, or the Origin of the host that they call.
//
// A page whose own development server forwards to this listener keeps working in a browser that
// sends Sec-Fetch-Site. The browser marks its requests as same-origin, whatever the development
// server does to Origin and Host.
func CrossSite(h http.Header, host string) bool {
	for _, site := range h["Sec-Fetch-Site"] {
		if site != "same-origin" && site != "none" {
			return true
		}
	}
	if sites := h["Sec-Fetch-Site"]; len(sites) == 1 && sites[0] == "same-origin" {
		return false
	}
	for _, origin := range h["Origin"] {
		if !sameAuthority(origin, host) {
			return true
		}
	}
	return false
}

// sameAuthority reports whether origin names host with the scheme http or https. The scheme is
// https if something in front of this listener terminates TLS.
func sameAuthority(origin, host string) bool {
	scheme, authority, ok := strings.Cut(origin, "://")
	return ok && host != "" && (scheme == "http" || scheme == "https") && strings.EqualFold(authority, host)
}
