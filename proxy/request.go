package proxy

import (
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// prepare fills in the request for an attempt at an upstream.
func (x *exchange) prepare(u *upstream.Upstream) {
	out := &x.out
	if out.scheme != u.URL.Scheme {
		header := make(http.Header, len(x.r.Header)+4) // an attempt that was left behind may still read the other
		out.injected = x.mode.header(x, header, u.URL.Scheme)
		header[auditIDHeader] = []string{x.auditID}
		if x.follow != nil {
			delete(header, "Accept-Encoding") // frames are read here, and may come from several API servers
		}
		out.scheme, out.request.Header = u.URL.Scheme, header
	}
	out.base = x.mode.base(x, u)
	out.request.Method = x.r.Method
	out.request.Target = out.base + x.escaped + out.query
	out.request.Host = u.URL.Host
	out.request.Echo = auditIDHeader
	out.request.EchoChosen = firstValue(x.r.Header, auditIDHeader) == x.auditID
	if x.longRunning {
		out.request.HeaderTimeout = -1
	} else if asked := ownTimeout(x); asked > usualTimeout {
		out.request.HeaderTimeout = asked + asked/8 // so that the API server's own 504 comes first
	}
	if x.protocol == "" {
		out.request.Interim = x.interim
	}
	if x.upload.body != nil {
		out.request.Body = x.upload.body.Reader()
		out.request.ContentLength = x.r.ContentLength
	}
}

// sharesHTTP2 reports whether the request goes over an HTTP/2 connection with
// others. A watch under the client's own credential does not: the API server
// closes such a connection after a 401.
func (x *exchange) sharesHTTP2() bool {
	return x.target.Verb == "watch" && x.out.injected && x.r.Method == http.MethodGet &&
		x.upload.body == nil && x.out.request.Payload == nil
}

// upgradeProtocol returns the protocol to which the client asks to switch, if
// it is one that the Kubernetes API uses: websocket or SPDY/3.1. An offer of
// anything else, as curl makes with h2c, is ignored, and so is one in HTTP/1.0
// (RFC 9110, section 7.8).
func upgradeProtocol(r *http.Request) string {
	if len(r.Header["Upgrade"]) == 0 || !r.ProtoAtLeast(1, 1) || !httpguts.HeaderValuesContainsToken(r.Header["Connection"], "upgrade") {
		return ""
	}
	for _, offers := range r.Header["Upgrade"] {
		for offer := range strings.SplitSeq(offers, ",") {
			// As package identify compares them: strings.EqualFold takes other letters for
			// some of ASCII's.
			one := []string{strings.TrimSpace(offer)}
			if httpguts.HeaderValuesContainsToken(one, "websocket") || httpguts.HeaderValuesContainsToken(one, "SPDY/3.1") {
				return one[0]
			}
		}
	}
	return ""
}

// firstValue is [http.Header.Get] for a name in canonical form.
func firstValue(h http.Header, name string) string {
	if values := h[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}
