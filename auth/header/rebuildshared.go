package header

import (
	"net/http"

	"golang.org/x/net/http/httpguts"
)

// SharedOptions are what [RebuildShared] adds besides the credential.
type SharedOptions struct {
	// As is the user to impersonate. If it is nil, the credential's own impersonation applies, if any.
	As *As
	// PeerIP is the only value of X-Forwarded-For, which the API server's audit log shows as the
	// request's source. It is empty for a Unix socket, and the header is then omitted.
	PeerIP string
	// Upgrade is the protocol of an allowed upgrade, or empty.
	Upgrade string
	// DefaultUserAgent is used if the client sent no User-Agent. It may be empty.
	DefaultUserAgent string
	// SchemeHTTP says that the upstream is http://. The credential is then not sent, but the
	// impersonation headers are.
	SchemeHTTP bool
}

// RebuildShared fills dst with the upstream headers for a request to a shared listener. dst is
// emptied first. It gets the client's headers, except those that say who is calling or how the
// request arrived:
//
//   - Authorization, Proxy-*, Cookie, Impersonate-*, X-Remote-*, X-Forwarded-*,
//     Forwarded, X-Real-Ip, X-Original-*, Via, and headers that ask for another
//     method, never pass, in any case and with "_" for "-" (CVE-2025-64484);
//   - neither do hop-by-hop headers (RFC 9110 §7.6.1) and those that Connection
//     names; Connection cannot remove the headers that kuberelay adds, because
//     they are added afterwards (CVE-2022-23652);
//   - bearer tokens are removed from Sec-WebSocket-Protocol.
//
// Then impersonation and, last of all, the credential's Authorization are set. Slices of
// values are shared with in, with c and with As: neither they nor dst's values may be
// changed in place afterwards.
func RebuildShared(dst, in http.Header, c *Credential, o SharedOptions) {
	clear(dst)
	var connection, te bool
	for name, values := range in {
		switch classifyShared(name) {
		case headerPlain:
			dst[name] = values
		case headerConnection:
			connection = connection || namesHeaders(values)
		case headerTE:
			te = te || httpguts.HeaderValuesContainsToken(values, "trailers")
		case headerUserAgent:
			join(dst, "User-Agent", values)
		case headerWebSocketProtocol:
			if kept := withoutBearer(values); len(kept) > 0 {
				join(dst, webSocketProtocol, kept)
			}
		case headerDropped, headerAuthorization, headerImpersonateUser, headerImpersonateUID, headerImpersonateGroup,
			headerImpersonateOther, headerUpgrade, headerForwardedFor:
		}
	}
	if connection {
		removeNamed(dst, in)
	}
	if te {
		dst["Te"] = teTrailers
	}
	if o.PeerIP != "" {
		dst["X-Forwarded-For"] = []string{o.PeerIP}
	}
	if o.DefaultUserAgent != "" && blank(dst["User-Agent"]) {
		dst["User-Agent"] = []string{o.DefaultUserAgent}
	}
	if o.Upgrade != "" {
		dst["Connection"] = connectionUpgrade
		dst["Upgrade"] = []string{o.Upgrade}
	}
	as := c.impersonation
	if o.As != nil {
		as = o.As.headers
	}
	for _, h := range as {
		dst[h.name] = h.values
	}
	if c.authorization != nil && (!o.SchemeHTTP || c.plainHTTP) {
		dst["Authorization"] = c.authorization
	}
}
