package policy

import "strings"

// cutProxyTail splits a path after …/proxy/ of a pod, a service or a node. For any other path, it
// returns the whole path and "". That includes a path with escapes in its fixed segments, so the
// strict rules apply to all of such a path.
//
// Source: Kubernetes API reference, "Proxy Operations" of Pod, Service, Node.
func cutProxyTail(path string) (head, tail string) {
	rest, found := strings.CutPrefix(path, "/api/v1/")
	if !found {
		return path, ""
	}
	if after, found := strings.CutPrefix(rest, "namespaces/"); found {
		_, after, _ = strings.Cut(after, "/") // the namespace
		if rest, found = strings.CutPrefix(after, "pods/"); !found {
			rest, found = strings.CutPrefix(after, "services/")
		}
		if !found {
			return path, ""
		}
	} else if rest, found = strings.CutPrefix(rest, "nodes/"); !found {
		return path, ""
	}
	name, rest, _ := strings.Cut(rest, "/")
	tail, found = strings.CutPrefix(rest, "proxy/")
	if !found || name == "" {
		return path, ""
	}
	return path[:len(path)-len(tail)], tail
}

// tailProblem returns the problem of the part after …/proxy/, "" if there is none.
func tailProblem(tail string) string {
	plain := true // no escapes, backslashes or pairs of dots
	for i := 0; i < len(tail); i++ {
		c := tail[i]
		switch {
		case c == '%':
			decoded, ok := unhex(tail[i:])
			if !ok {
				return badEscape
			}
			if decoded < ' ' || decoded == 0x7f {
				return badControl
			}
			i += 2
			plain = false
		case c <= ' ', c == 0x7f, c == '?', c == '#':
			return rawProblem(c)
		case c == '\\', c == '.' && i+1 < len(tail) && tail[i+1] == '.':
			plain = false
		}
	}
	if !plain && escapesTail(tail) {
		return badClimb
	}
	return ""
}

// escapesTail reports whether a server that resolves dot segments could end up outside the tail. Such a
// server may first decode the tail, once or twice, or not at all; it may treat backslashes as
// slashes, or not; and it may merge slashes, or not. So every ".." that any of them would see counts
// as a step up, and in between only segments that all of them would see count as steps down.
func escapesTail(tail string) bool {
	depth := 0
	for raw := range strings.SplitSeq(tail, "/") {
		counted := false // a step down was counted since the last ".."; some servers see these segments as one
		for _, s := range strings.FieldsFunc(decodeTwice(raw), isSlash) {
			s, _, _ = strings.Cut(s, ";")
			switch {
			case s == "..":
				depth--
				if depth < 0 {
					return true
				}
				counted = false
			case s != "" && s != "." && !counted:
				depth++
				counted = true
			}
		}
	}
	return false
}

func isSlash(r rune) bool { return r == '/' || r == '\\' }

// decodeTwice decodes the escapes in s, and then those in the result.
func decodeTwice(s string) string {
	for range 2 {
		if strings.IndexByte(s, '%') < 0 {
			return s
		}
		b := make([]byte, 0, len(s))
		for i := 0; i < len(s); i++ {
			c, ok := unhex(s[i:])
			if !ok {
				b = append(b, s[i])
				continue
			}
			b = append(b, c)
			i += 2
		}
		s = string(b)
	}
	return s
}
