package policy

import (
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// PathError is returned for a request that cannot be decided on, because its path (or its method
// or query) can be read in more than one way. The response is 400.
type PathError struct {
	// Path is the escaped path, as it would have been sent.
	Path string
	// Reason says what is wrong and, unless that is obvious, what to do. It never quotes the query.
	Reason string
}

// maxQuoted limits how much of a request an error message quotes.
const maxQuoted = 200

func (e *PathError) Error() string { return "path " + quote(e.Path) + ": " + e.Reason }

// quote quotes text from a client for a message.
func quote(s string) string { return fmt.Sprintf("%q", message.Cut(s, maxQuoted)) }

// Canonical checks that a path, escaped as it is written upstream, can be read
// in one way only. It returns a *PathError for a path that:
//
//   - does not begin with exactly one slash;
//   - has an empty segment, except that one slash may end it;
//   - has a segment "." or "..", in any spelling;
//   - has an encoded slash, a backslash, an encoded percent sign (which
//     a server that decodes twice would misread) or a control character;
//   - is not UTF-8 when it is decoded, or has bytes that
//     RFC 3986, section 3.3, requires to be encoded.
//
// The name of an RBAC object may have encoded backslashes, if no piece between them is empty, "." or "..".
//
// The part after …/proxy/ of pods, services and nodes is meant for the server behind them. It may
// contain all of the above, except control characters and dot segments that lead out of that part. A
// proxy in front of the API server could resolve such segments.
func Canonical(escapedPath string) error {
	_, err := decode(escapedPath)
	return err
}

// decode checks that a path is canonical, and returns it decoded.
func decode(escaped string) (string, error) {
	if escaped == "" || escaped[0] != '/' {
		return "", &PathError{escaped, "does not begin with a slash"}
	}
	head, tail := cutProxyTail(escaped)
	reason := headProblem(head)
	if reason == "" {
		reason = tailProblem(tail)
	}
	if reason != "" {
		return "", &PathError{escaped, reason}
	}
	if strings.IndexByte(escaped, '%') < 0 {
		return escaped, nil
	}
	decoded, err := url.PathUnescape(escaped)
	if err != nil {
		return "", &PathError{escaped, badEscape}
	}
	if !utf8.ValidString(decoded[:decodedLen(head)]) {
		return "", &PathError{escaped, "it is not UTF-8"}
	}
	return decoded, nil
}

// decodedLen returns the length of a well-formed escaped text after decoding.
func decodedLen(escaped string) int { return len(escaped) - 2*strings.Count(escaped, "%") }

// The reasons that several checks share.
const (
	badEscape   = "has a percent sign that is not followed by two hexadecimal digits"
	badControl  = "has a control character"
	badDots     = `has a segment "." or ".."; send the resolved path`
	badClimb    = `has segments ".." that may lead out of the part after proxy/`
	badEmpty    = `has an empty segment ("//")`
	badSlash    = "has an encoded slash (%2F), which no name can have"
	badBack     = "has a backslash, which is accepted only in the name of an RBAC object, encoded as %5C"
	badPiece    = `has a backslash beside a piece that is empty, "." or ".."`
	badPercent  = "has an encoded percent sign (%25), which no name can have"
	badQuestion = `has a "?" or "#" that is not percent-encoded`
	badRaw      = "has a byte that must be percent-encoded"
)

// headProblem returns the problem of a path, or of its part before a proxy tail; "" if there is
// none.
func headProblem(head string) string {
	var s segment
	inName := false
	for i := 1; i < len(head); i++ {
		c := head[i]
		if c == '/' {
			if s.len == 0 {
				return badEmpty
			}
			if s.dots() {
				return badDots
			}
			s = segment{}
			continue
		}
		if c == '%' {
			var ok bool
			if c, ok = unhex(head[i:]); !ok {
				return badEscape
			}
			i += 2
			switch {
			case c < ' ' || c == 0x7f:
				return badControl
			case c == '/':
				return badSlash
			case c == '%':
				return badPercent
			case c == '\\':
				inName = inName || inRBACName(head, i) // asked once, because it reads the whole name
				if !inName {
					return badBack
				}
				if s.len == 0 || s.dots() || i == len(head)-1 {
					return badPiece
				}
				s = segment{}
				continue
			}
		} else if !pathByte[c] {
			return rawProblem(c)
		}
		s.add(c)
	}
	if s.dots() {
		return badDots
	}
	return ""
}

// rawProblem returns the problem of a byte that must not be in a path unescaped.
func rawProblem(c byte) string {
	switch {
	case c < ' ' || c == 0x7f:
		return badControl
	case c == '\\':
		return badBack
	case c == '?' || c == '#':
		return badQuestion
	}
	return badRaw
}

// segment describes the decoded bytes of a path segment that have been read so far.
type segment struct {
	len    int
	points int  // how many dots were seen
	other  bool // something else was seen
	semi   bool // a semicolon was seen: parameters follow, which some servers strip
}

func (s *segment) add(c byte) {
	s.len++
	if s.semi {
		return
	}
	switch c {
	case ';':
		s.semi = true
	case '.':
		s.points++
	default:
		s.other = true
	}
}

// dots reports whether the segment is "." or "..", with or without parameters.
func (s *segment) dots() bool { return !s.other && (s.points == 1 || s.points == 2) }

// unhex reads the escape "%2F" at the beginning of s.
func unhex(s string) (byte, bool) {
	if len(s) < 3 || s[0] != '%' {
		return 0, false
	}
	high := hexDigit[s[1]]
	low := hexDigit[s[2]]
	if high == 0 || low == 0 {
		return 0, false
	}
	return (high-1)<<4 | (low - 1), true
}

// hexDigit is the value of a hexadecimal digit plus one, 0 for other bytes.
var hexDigit = func() (t [256]byte) {
	for i, c := range []byte("0123456789abcdef") {
		t[c] = byte(i) + 1
	}
	for i, c := range []byte("ABCDEF") {
		t[c] = byte(i) + 11
	}
	return t
}()

// pathByte has the bytes that may be in a path unescaped: those of RFC 3986, section 3.3, and
// square brackets, which net/url accepts as well.
var pathByte = func() (t [256]bool) {
	for _, c := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~!$&'()*+,;=:@/[]") {
		t[c] = true
	}
	return t
}()
