package accesscontrol

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// Redirect rewrites a Location that points to the API server's own origin, so that it points to the
// same cluster at this listener. If the API server itself responds with any other Location, the
// response is not passed on. An aggregated API, or a server behind …/proxy/, may redirect its clients
// anywhere, because kuberelay's credential is not sent there.
func (s shared) Redirect(h http.Header, from forward.Origin) bool {
	locations := h["Location"]
	if len(locations) == 0 && len(h["Refresh"]) == 0 {
		return true
	}
	proxied := s.Target.ReachesBeyond() || s.MayBeAggregated()
	if !proxied {
		delete(h, "Refresh") // Refresh redirects only browsers, which are never clients
	}
	if len(locations) != 1 {
		return len(locations) == 0
	}
	location := locations[0]
	if proxied {
		location = escapeLocation(location)
	}
	if here, ok := s.localPath(from, location); ok {
		h["Location"] = []string{here}
		return true
	}
	u, err := url.Parse(location)
	return proxied && err == nil && (u.Opaque != "" || !sameOrigin(u, from.Scheme, from.Host))
}

// escapeLocation percent-encodes spaces and non-ASCII bytes. Web applications rely on browsers to
// do that.
func escapeLocation(location string) string {
	var b strings.Builder
	for _, c := range []byte(location) {
		if c == ' ' || c > 0x7f {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// localPath converts an upstream's Location to a path at this listener, below the same cluster. It
// returns false for a Location that leads elsewhere, or that some clients would read as leading
// elsewhere.
func (s shared) localPath(from forward.Origin, location string) (path string, ok bool) {
	u, ok := parseLocation(location)
	if !ok || !sameOrigin(u, from.Scheme, from.Host) {
		return "", false
	}
	to, err := localise(u, from.Path, s.Caller.Prefix)
	if err != nil {
		return "", false
	}
	asked, err := url.Parse(s.Caller.Prefix + s.EscapedPath)
	if err != nil {
		return "", false
	}
	to = asked.ResolveReference(to)
	if !staysBelow(s.Caller.Prefix, to.EscapedPath()) {
		return "", false
	}
	return to.String(), true
}

// parseLocation parses a Location that all clients read in the same way. It returns false if the
// Location has a byte that some clients drop or replace, a percent-encoded dot segment that some
// clients resolve, or a scheme but no host.
func parseLocation(location string) (u *url.URL, ok bool) {
	for _, c := range []byte(location) {
		if c <= ' ' || c == '\\' || c >= 0x7f {
			return nil, false
		}
	}
	u, err := url.Parse(location)
	if err != nil || u.Opaque != "" {
		return nil, false
	}
	if u.Scheme != "" && u.Host == "" {
		return nil, false
	}
	for segment := range strings.SplitSeq(u.EscapedPath(), "/") {
		if strings.Contains(segment, "%") && target.DotSegment(segment) > 0 {
			return nil, false
		}
	}
	return u, true
}

// sameOrigin reports whether a Location stays at the server with the given scheme and host. A
// Location without a host always does.
func sameOrigin(u *url.URL, scheme, host string) bool {
	if u.Host == "" {
		return true
	}
	return u.Host == host && (u.Scheme == "" || u.Scheme == scheme)
}

// localise removes the origin from a Location at the API server. In an absolute path, it replaces
// the path of the server's URL with prefix. A relative path is left unchanged.
func localise(u *url.URL, serverPath, prefix string) (*url.URL, error) {
	to := &url.URL{Path: u.Path, RawPath: u.RawPath, RawQuery: u.RawQuery, Fragment: u.Fragment}
	if u.Host != "" && u.Path == "" { // an origin without a path means the root (RFC 9110, section 4.2.3)
		to.Path = "/"
	}
	if !strings.HasPrefix(to.Path, "/") {
		return to, nil
	}
	base := strings.TrimRight(serverPath, "/") + "/"
	rest, below := strings.CutPrefix(to.EscapedPath(), base)
	if !below {
		rest = strings.TrimPrefix(to.EscapedPath(), "/")
	}
	to, err := url.Parse(prefix + "/" + rest)
	if err != nil {
		return nil, err
	}
	to.RawQuery = u.RawQuery
	to.Fragment = u.Fragment
	return to, nil
}

// staysBelow reports whether an escaped path without dot segments belongs to the cluster at prefix,
// and cannot be read by a client as the name of another host.
func staysBelow(prefix, escaped string) bool {
	if !strings.HasPrefix(escaped, prefix+"/") || strings.HasPrefix(escaped, "//") {
		return false
	}
	return prefix != "" || !strings.HasPrefix(escaped, clustersPrefix)
}
