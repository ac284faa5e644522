package target

import (
	"net/url"
	"path"
	"strings"
)

// RawPath returns the path as the client wrote it, except that each byte that is not allowed in a
// request-target is percent-encoded. [url.URL.EscapedPath] differs for a path with such a byte: it
// encodes the whole path again, which turns each %2F into a slash.
func RawPath(u *url.URL) string {
	if u.RawPath == "" {
		return u.EscapedPath()
	}
	clean := 0
	for clean < len(u.RawPath) && pathByte[u.RawPath[clean]] {
		clean++
	}
	if clean == len(u.RawPath) {
		return u.RawPath
	}
	const hex = "0123456789ABCDEF"
	b := append(make([]byte, 0, len(u.RawPath)+16), u.RawPath[:clean]...)
	for _, c := range []byte(u.RawPath[clean:]) {
		if pathByte[c] {
			b = append(b, c)
			continue
		}
		b = append(b, '%', hex[c>>4], hex[c&15])
	}
	return string(b)
}

// pathByte marks the bytes that may appear in a path unescaped: those of RFC 3986, section 3.3, and
// square brackets, which net/url accepts.
var pathByte = func() (t [256]bool) {
	for _, c := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~!$&'()*+,;=:@/[]%") {
		t[c] = true
	}
	return t
}()

// Canonical returns the path to which a client is redirected from an escaped path. It cleans the
// path, and adds the trailing slash if the path is one of the prefixes without that slash. A path
// that is already canonical is returned unchanged, byte for byte.
func Canonical(escaped string, prefixes ...string) string {
	clean := cleanPath(escaped)
	for _, prefix := range prefixes {
		if len(prefix) == len(clean)+1 && prefix[:len(clean)] == clean && prefix[len(clean)] == '/' {
			return prefix
		}
	}
	return clean
}

// cleanPath removes empty segments and dot segments, and keeps a trailing slash. A percent-encoded
// dot counts as a dot, so that the request filter sees the same path as an upstream that decodes
// it. The result begins with exactly one slash, so a redirect to it stays on this host.
func cleanPath(p string) string {
	if !mayNeedCleaning(p) {
		return p
	}
	var kept []string
	last := false // the last segment was removed, so the remaining path is a directory
	for segment := range strings.SplitSeq(strings.TrimPrefix(p, "/"), "/") {
		dots := DotSegment(segment)
		last = segment == "" || dots > 0
		switch {
		case dots == 2 && len(kept) > 0:
			kept = kept[:len(kept)-1]
		case !last:
			kept = append(kept, segment)
		}
	}
	clean := "/" + strings.Join(kept, "/")
	if last && clean != "/" {
		clean += "/"
	}
	return clean
}

// Resolve is path.Clean that keeps a slash at the end.
func Resolve(decoded string) string {
	clean := path.Clean(decoded)
	if strings.HasSuffix(decoded, "/") && clean != "/" {
		clean += "/"
	}
	return clean
}

// mayNeedCleaning is a quick test for the few paths that cleanPath may change: those with an empty
// segment, or with a segment that begins with a plain or encoded dot.
func mayNeedCleaning(p string) bool {
	if p == "" || p[0] != '/' {
		return true
	}
	for i := 0; i+1 < len(p); i++ {
		if p[i] != '/' {
			continue
		}
		c := p[i+1]
		escapedDot := c == '%' && encodedDot(p[i+1:])
		if c == '/' || c == '.' || escapedDot {
			return true
		}
	}
	return false
}

// DotSegment returns 1 for "." and 2 for "..", with or without percent-encoding, and 0 for any
// other segment.
func DotSegment(s string) (dots int) {
	for s != "" {
		switch {
		case s[0] == '.':
			s = s[1:]
		case encodedDot(s):
			s = s[3:]
		default:
			return 0
		}
		dots++
		if dots > 2 {
			return 0
		}
	}
	return dots
}

func encodedDot(s string) bool {
	return len(s) >= 3 && s[0] == '%' && s[1] == '2' && s[2]|0x20 == 'e'
}

// StripPrefix removes an API prefix, which ends in a slash, from the decoded and the escaped path. As in kubectl
// proxy, a prefix that begins with "/api" is not removed. inside is false for a path outside the prefix. The
// rest of the escaped path is unchanged, so %2F stays %2F below a custom --api-prefix.
func StripPrefix(prefix, decoded, escaped string) (d, e string, inside bool) {
	if !strings.HasPrefix(decoded, prefix) {
		return "", "", false
	}
	if prefix == "/" || strings.HasPrefix(prefix, "/api") {
		return decoded, escaped, true
	}
	n := len(prefix) - 1
	for range n { // the prefix may be written with escapes
		if escaped[0] == '%' {
			escaped = escaped[2:]
		}
		escaped = escaped[1:]
	}
	// "/custom%2Fx" is one segment, and not below "/custom/".
	return decoded[n:], escaped, escaped[0] == '/'
}

// Unescape decodes an escaped path.
func Unescape(escaped string) (string, error) {
	if !strings.Contains(escaped, "%") {
		return escaped, nil
	}
	return url.PathUnescape(escaped)
}
