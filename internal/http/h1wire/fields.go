package h1wire

import (
	"encoding/binary"
	"net/http"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// ParseFields parses header fields. An empty line ends them, and must be the last line of s.
func ParseFields(s string) (http.Header, error) { return ParseFieldsInto(nil, s) }

// ParseFieldsInto is like ParseFields, but reuses the empty map h unless h is nil.
func ParseFieldsInto(h http.Header, s string) (http.Header, error) {
	n := max(strings.Count(s, "\n")-1, 0)
	if h == nil {
		h = make(http.Header, min(n, MaxKeptFields)) // all lines may have one name
	}
	values := make([]string, n) // one backing array for the first value of every field
	for {
		var line string
		line, s = CutLine(s)
		if line == "" {
			if s != "" {
				return nil, Malformed("empty line before", s)
			}
			return h, nil
		}
		name, value, ok := cutName(line)
		if !ok {
			// This also rejects folded lines, as RFC 9112 §5.2 permits.
			return nil, Malformed("header line", line)
		}
		value = TrimSpace(value)
		if !IsFieldValue(value) {
			return nil, Malformed("value of header", name)
		}
		if old, ok := h[name]; ok {
			h[name] = append(old, value)
			continue
		}
		// A capacity of one makes a later append copy, not overwrite.
		values[0] = value
		h[name] = values[:1:1]
		values = values[1:]
	}
}

// TrimSpace removes the optional whitespace of RFC 9110 §5.6.3.
func TrimSpace(s string) string {
	for s != "" && (s[0] == ' ' || s[0] == '\t') {
		s = s[1:]
	}
	for s != "" && (s[len(s)-1] == ' ' || s[len(s)-1] == '\t') {
		s = s[:len(s)-1]
	}
	return s
}

// IsFieldValue reports whether s has no control character but tabs, RFC 9110 §5.5.
func IsFieldValue(s string) bool {
	// Check eight bytes at a time, since bearer tokens are long. Subtracting n from a byte below n sets its
	// top bit. At the first word with a control character, httpguts takes over.
	const ones, tops = 0x0101010101010101, 0x8080808080808080
	for ; len(s) >= 8; s = s[8:] {
		word := binary.LittleEndian.Uint64([]byte(s[:8]))
		if ((word-ones*' ')|((word^ones*0x7f)-ones))&^word&tops != 0 {
			break
		}
	}
	return httpguts.ValidHeaderFieldValue(s)
}

// IsChunked reports whether the values of Transfer-Encoding are "chunked" alone. The
// length excludes the Kelvin sign, which Unicode folds to k.
func IsChunked(codings []string) bool {
	return len(codings) == 1 && len(codings[0]) == len("chunked") && strings.EqualFold(codings[0], "chunked")
}

// ParseLengths parses the values of Content-Length, which have to be the same.
func ParseLengths(values []string) (int64, error) {
	n, err := strconv.ParseUint(values[0], 10, 63)
	for _, v := range values {
		if err != nil || v != values[0] {
			return 0, Malformed("Content-Length", strings.Join(values, ", "))
		}
	}
	return int64(n), nil
}

// KeepFirstLength removes duplicate values of Content-Length. If there are none, it avoids the assignment: Go
// rebuilds a map of eight entries on each assignment, even to an existing key, and nginx sends eight fields.
func KeepFirstLength(h http.Header, values []string) {
	if len(values) > 1 {
		h["Content-Length"] = values[:1]
	}
}

// DeclaredTrailer takes the Trailer fields out of h, and returns the names in them.
func DeclaredTrailer(h http.Header) (trailer http.Header, err error) {
	declared := h["Trailer"]
	delete(h, "Trailer")
	for _, v := range declared {
		for name := range strings.SplitSeq(v, ",") {
			name = http.CanonicalHeaderKey(TrimSpace(name))
			switch {
			case name == "":
				continue
			case !MayTrail(name):
				return nil, Malformed("Trailer", name)
			}
			if trailer == nil {
				trailer = make(http.Header)
			}
			trailer[name] = nil
		}
	}
	return trailer, nil
}

// MayTrail reports whether a field may follow the body. Framing fields may not.
func MayTrail(name string) bool {
	switch name {
	case "Transfer-Encoding", "Content-Length", "Trailer":
		return false
	}
	return IsToken(name)
}

// CutLine splits s after its first line, whose CRLF or LF is dropped.
func CutLine(s string) (line, rest string) {
	if i := strings.IndexByte(s, '\n'); i >= 0 {
		rest = s[i+1:]
		s = s[:i]
	}
	return strings.TrimSuffix(s, "\r"), rest
}

// cutName splits a line at the colon after a token, which it returns in canonical form.
// Go programs send canonical names, which are not copied.
func cutName(line string) (name, value string, ok bool) {
	// wrongCase is 'a' where a canonical name has upper case, and 'A' where it has lower case.
	canonical := true
	wrongCase := byte('a')
	for i := range len(line) {
		c := line[i]
		if !tokenByte[c] {
			name = line[:i]
			if !canonical {
				name = http.CanonicalHeaderKey(name)
			}
			return name, line[i+1:], c == ':' && i > 0
		}
		if c-wrongCase < 26 {
			canonical = false
		}
		wrongCase = 'A'
		if c == '-' {
			wrongCase = 'a'
		}
	}
	return "", "", false
}

// IsToken reports whether s is a token of RFC 9110 §5.6.2.
func IsToken(s string) bool {
	for i := range len(s) {
		if !tokenByte[s[i]] {
			return false
		}
	}
	return s != ""
}

// IsTokenByte reports whether a token may contain c.
func IsTokenByte(c byte) bool { return tokenByte[c] }

var tokenByte = func() (t [256]bool) {
	for c := range t {
		t[c] = httpguts.IsTokenRune(rune(c)) && c < 0x80
	}
	return t
}()

// MaxKeptFields is the size of the largest header map that is used again.
const MaxKeptFields = 32

// StatusHasBody follows RFC 9110 §6.4.1.
func StatusHasBody(code int) bool {
	return code >= 200 && code != http.StatusNoContent && code != http.StatusNotModified
}
