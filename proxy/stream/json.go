package stream

// jsonEvent finds an event's type and its object's resource version in JSON that arrives in
// arbitrary pieces. It decodes nothing else, and stops reading once it has both.
//
// The path to the version leads through three objects: the event, its "object", and that object's
// "metadata". An object's data may have members with the same names, so the scanner has to track
// the depth.
type jsonEvent struct {
	event
	closed bool // the scanner has found the version, or passed the end of the metadata

	depth int // how many objects and arrays are open
	path  int // how many of the three objects on the path are open
	// The state within the innermost open object of the path. It applies while nothing else is open
	// in that object.
	member member
	value  bool // a member's value follows, not its name

	quoted  bool // inside a string
	escaped bool // the previous byte in the string was a backslash
	length  int  // how many bytes of the string were read
	word    [24]byte
}

type member uint8

const (
	other member = iota
	typeMember
	objectMember
	metadataMember
	versionMember
)

// scan reads the next piece of the event.
func (e *jsonEvent) scan(p []byte) {
	for i := 0; i < len(p); {
		if e.kind != unknown && e.closed {
			return
		}
		if e.quoted {
			i += e.text(p[i:])
			continue
		}
		if e.depth > e.path {
			i += e.skip(p[i:])
			continue
		}
		switch c := p[i]; c {
		case '"':
			e.quoted = true
			e.length = 0
		case '{', '[':
			if e.opensPathObject(c) {
				e.path++
				e.value = false
			}
			e.depth++
		case '}', ']':
			if e.path > 0 {
				e.closed = e.closed || e.path == 3
				e.path--
				e.value = true
				e.member = other
			}
			e.depth--
		case ':':
			e.value = true
		case ',':
			e.value = false
		}
		i++
	}
}

// skip advances through an object or array that is not on the path, up to its end or to the next
// string. It returns how many bytes of p it has consumed.
func (e *jsonEvent) skip(p []byte) int {
	for i, c := range p {
		switch c {
		case '"':
			e.quoted = true
			e.length = 0
			return i + 1
		case '{', '[':
			e.depth++
		case '}', ']':
			e.depth--
			if e.depth == e.path {
				return i + 1
			}
		}
	}
	return len(p)
}

// opensPathObject reports whether c opens the next of the three objects on the path.
func (e *jsonEvent) opensPathObject(c byte) bool {
	if c != '{' {
		return false
	}
	switch e.path {
	case 0:
		return true
	case 1:
		return e.value && e.member == objectMember
	case 2:
		return e.value && e.member == metadataMember
	}
	return false
}

// text advances through a string, and returns how many bytes of p it has consumed.
func (e *jsonEvent) text(p []byte) int {
	end := 0
	if e.escaped {
		e.escaped = false
		end = 1
	}
	for end < len(p) {
		switch p[end] {
		default:
			end++
		case '\\':
			end += 2
		case '"':
			e.quoted = false
			if e.depth == e.path {
				e.keep(p[:end])
				e.string()
			}
			return end + 1
		}
	}
	e.escaped = end > len(p)
	e.keep(p)
	return len(p)
}

// keep buffers a piece of a string that may be one of the wanted names or values.
func (e *jsonEvent) keep(p []byte) {
	if e.depth != e.path {
		return
	}
	if e.length < len(e.word) {
		copy(e.word[e.length:], p)
	}
	e.length += len(p)
}

// string handles the string that has just ended.
func (e *jsonEvent) string() {
	var word []byte // stays nil if the string is longer than any wanted name or value
	if e.length <= len(e.word) {
		word = e.word[:e.length]
	}
	if !e.value {
		e.member = memberOf(e.path, word)
		return
	}
	switch e.member {
	case typeMember:
		e.kind = kindOf(word)
	case versionMember:
		e.version = versionOf(word)
		e.closed = true
	}
}

// memberOf recognises a member's name in the innermost open object of the path.
func memberOf(path int, name []byte) member {
	switch {
	case path == 1 && string(name) == "type":
		return typeMember
	case path == 1 && string(name) == "object":
		return objectMember
	case path == 2 && string(name) == "metadata":
		return metadataMember
	case path == 3 && string(name) == "resourceVersion":
		return versionMember
	}
	return other
}
