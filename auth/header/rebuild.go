package header

import (
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// Options are what [Rebuild] adds besides the credential.
type Options struct {
	// PeerIP is appended to X-Forwarded-For. It is empty for a Unix socket, and nothing is appended.
	PeerIP string
	// Upgrade passes the client's Upgrade on, with a new Connection header. The caller
	// has decided that this upgrade may pass.
	Upgrade bool
	// DefaultUserAgent is used if the client sent no User-Agent. It may be empty.
	DefaultUserAgent string
	// SchemeHTTP says that the upstream is http://. As in kubectl, a kubeconfig's credential is
	// then not sent, but the impersonation headers are.
	SchemeHTTP bool
}

// Values that [Rebuild] assigns. They are shared and never changed.
var (
	connectionUpgrade = []string{"Upgrade"}
	teTrailers        = []string{"trailers"}
)

// Rebuild fills dst with the upstream headers for a request to a single listener. "in" has the client's
// headers. Rebuild reports whether the request uses the credential c. If so, an upstream's 401 is about
// c, and otherwise about the client's own credential.
//
// dst is emptied first, and in is not changed. dst shares its slices of values with in and c, so
// none of them may be changed in place afterwards. The steps are:
//
//  1. Everything is copied except hop-by-hop headers (RFC 9110 §7.6.1:
//     Connection and what it names, Keep-Alive, Proxy-*, TE but for "trailers",
//     Trailer, Transfer-Encoding, Upgrade), what the transport writes itself
//     (Host, Content-Length), Expect (handled by our own server), X-Remote-*
//     (the front proxy's identity headers), and invalid names.
//     Connection cannot name Authorization or Impersonate-*: leaving those out
//     would make the request somebody else's (CVE-2021-31999).
//  2. PeerIP, the default User-Agent and the upgrade headers are added.
//  3. A client's Impersonate-User replaces the configured impersonation as a
//     whole. Without it, configured impersonation replaces whatever other
//     Impersonate-* the client sent: client-go would append a lone
//     Impersonate-Group to the configured groups. With nothing configured, the
//     client's headers pass, and the API server checks them against our credential.
//  4. The credential's Authorization is set, unless the client sent one that is not
//     blank: then only the client's is sent.
//
// Names are matched in any case. A spelling with "_" of any header named here
// is dropped, because some servers read it as "-" (CVE-2025-64484).
func Rebuild(dst, in http.Header, c *Credential, o Options) (injected bool) {
	clear(dst)
	var client clientHeaders
	for name, values := range in {
		switch kind := classify(name); kind {
		case headerPlain:
			dst[name] = values
		case headerDropped:
		default:
			client.take(dst, kind, name, values)
		}
	}
	if client.connection {
		removeNamed(dst, in)
	}

	if o.PeerIP != "" {
		appendPeer(dst, o.PeerIP)
	}
	if o.DefaultUserAgent != "" && blank(dst["User-Agent"]) {
		dst["User-Agent"] = []string{o.DefaultUserAgent}
	}
	if o.Upgrade && client.upgrade.values != nil {
		dst["Connection"] = connectionUpgrade
		dst["Upgrade"] = client.upgrade.values
	}
	client.impersonate(dst, c.impersonation)
	if client.authorize(dst, c, o.SchemeHTTP) {
		return true
	}
	return client.authorization.values == nil && !o.SchemeHTTP && c.certificate
}

// clientHeaders collects the client's headers that are not simply copied.
type clientHeaders struct {
	authorization, user, upgrade choice

	connection   bool // a Connection header names other headers
	impersonates bool // there is an Impersonate-* header other than Impersonate-User
}

// choice selects one value for a header that may have only one.
type choice struct {
	name   string
	values []string // one that is not blank, or nil
}

// offer keeps the first value that is not blank. If the name has several spellings, the lowest one
// wins, so that the result does not depend on the order of the map.
func (c *choice) offer(name string, values []string) {
	if c.values != nil && c.name <= name {
		return
	}
	for i, v := range values {
		if strings.TrimSpace(v) != "" {
			c.name = name
			c.values = values[i : i+1 : i+1]
			return
		}
	}
}

// take handles one header.
func (c *clientHeaders) take(dst http.Header, kind headerKind, name string, values []string) {
	switch kind {
	case headerAuthorization:
		c.authorization.offer(name, values)
	case headerImpersonateUser:
		c.user.offer(name, values)
	case headerImpersonateUID:
		c.impersonates = true
		join(dst, impersonateUID, values)
	case headerImpersonateGroup:
		c.impersonates = true
		join(dst, impersonateGroup, values)
	case headerImpersonateOther:
		c.impersonates = true
		dst[name] = values
	case headerUpgrade:
		c.upgrade.offer(name, values)
	case headerConnection:
		c.connection = c.connection || namesHeaders(values)
	case headerTE:
		if httpguts.HeaderValuesContainsToken(values, "trailers") {
			dst["Te"] = teTrailers
		}
	case headerUserAgent:
		join(dst, "User-Agent", values)
	case headerForwardedFor:
		join(dst, "X-Forwarded-For", values)
	}
}

// impersonate decides which Impersonate-* headers go upstream.
func (c *clientHeaders) impersonate(dst http.Header, configured impersonation) {
	if c.user.values != nil {
		dst[impersonateUser] = c.user.values
		return
	}
	if len(configured) == 0 {
		return
	}
	if c.impersonates {
		for name := range dst {
			if classify(name).impersonates() {
				delete(dst, name)
			}
		}
	}
	for _, h := range configured {
		dst[h.name] = h.values
	}
}

// authorize sets Authorization, last of all, and reports whether it is the configured
// credential's.
func (c *clientHeaders) authorize(dst http.Header, configured *Credential, plainHTTP bool) bool {
	if c.authorization.values != nil {
		dst["Authorization"] = c.authorization.values
		return false
	}
	wouldLeak := plainHTTP && !configured.plainHTTP
	if configured.authorization == nil || wouldLeak {
		return false
	}
	dst["Authorization"] = configured.authorization
	return true
}

// join adds values to a header that dst may already have from another spelling.
func join(dst http.Header, name string, values []string) {
	if present, ok := dst[name]; ok {
		values = append(slices.Clone(present), values...)
	}
	dst[name] = values
}

// appendPeer appends ip to X-Forwarded-For, as one value.
func appendPeer(dst http.Header, ip string) {
	if prior := dst["X-Forwarded-For"]; len(prior) > 0 {
		ip = strings.Join(prior, ", ") + ", " + ip
	}
	dst["X-Forwarded-For"] = []string{ip}
}

// removeNamed deletes from dst the headers that the client's Connection headers name.
func removeNamed(dst, in http.Header) {
	named := make(map[string]struct{})
	for name, values := range in {
		if classify(name) != headerConnection {
			continue
		}
		for _, v := range values {
			for token := range strings.SplitSeq(v, ",") {
				named[strings.ToLower(strings.TrimSpace(token))] = struct{}{}
			}
		}
	}
	for name := range dst {
		// Te is "trailers" by now. That is hop-by-hop, but gRPC needs it, and
		// net/http/httputil passes it on, too.
		if kind := classify(name); kind.impersonates() || kind == headerTE {
			continue
		}
		if _, ok := named[strings.ToLower(name)]; ok {
			delete(dst, name)
		}
	}
}

// namesHeaders reports whether a Connection header names anything but the options that
// are dropped anyway.
func namesHeaders(values []string) bool {
	for _, v := range values {
		for token := range strings.SplitSeq(v, ",") {
			token = strings.TrimSpace(token)
			droppedAnyway := strings.EqualFold(token, "keep-alive") || strings.EqualFold(token, "close") ||
				strings.EqualFold(token, "upgrade")
			if token != "" && !droppedAnyway {
				return true
			}
		}
	}
	return false
}

// blank reports whether all values are blank.
func blank(values []string) bool {
	for _, v := range values {
		if strings.TrimSpace(v) != "" {
			return false
		}
	}
	return true
}
