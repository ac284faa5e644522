package audit

import (
	"maps"
	"slices"
	"strconv"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

// Bounds, in bytes of JSON, of texts that clients control. Together they keep a
// line under maxLine, whatever is sent.
const (
	maxLine        = 64 << 10
	maxURI         = 8 << 10
	maxText        = 1 << 10 // user names, the user agent, messages, values
	maxWord        = 512     // names that Kubernetes limits to 253 characters
	maxList        = 6 << 10 // all groups, or all extra keys and values
	maxAnnotation  = 4 << 10 // one value, such as a command line
	maxAnnotations = 12 << 10
)

// cut marks a text that was longer than its bound.
const cut = "[cut]"

// line is a buffer in which an event is encoded as JSON of bounded length.
//
// The encoder is custom because every request writes at least one event. Not counting the scrubbing of
// its URI, a typical event takes 0.5 µs and no allocations. zapcore's JSON encoder takes 1.5 µs and 4
// allocations, and encoding/json with Kubernetes' types takes 9 µs and 21. Neither of them bounds its
// output or escapes unprintable characters.
type line struct {
	b    []byte
	host string // see [Options.Host]
}

// encode writes the event's line, with an extra newline in front, which the
// file needs if the previous line was torn. It reports whether X-Forwarded-For was cut.
func (l *line) encode(e *Event) bool {
	l.b = append(l.b[:0], '\n')
	if e.RequestObject == nil {
		l.raw(`{"kind":"Event","apiVersion":"audit.k8s.io/v1","level":"` + LevelMetadata + `","auditID":`)
	} else {
		l.raw(`{"kind":"Event","apiVersion":"audit.k8s.io/v1","level":"Request","auditID":`)
	}
	l.text(e.AuditID, maxWord)
	l.raw(`,"stage":`)
	l.text(string(e.Stage), maxWord)
	l.raw(`,"requestURI":"`)
	l.uri(e, len(l.b)+maxURI)
	l.raw(`","verb":`)
	l.text(e.Verb, maxWord)
	l.raw(`,"user":`)
	l.user(&e.User)
	if e.Impersonated != nil {
		l.raw(`,"impersonatedUser":`)
		l.user(e.Impersonated)
	}
	if e.SourceIP != "" {
		l.raw(`,"sourceIPs":[`)
		l.text(e.SourceIP, maxWord)
		l.raw(`]`)
	}
	l.field(`,"userAgent":`, e.UserAgent, maxText)
	if e.Object != nil {
		l.object(e.Object)
	}
	if e.Code != 0 {
		l.status(e)
	}
	l.raw(`,"requestReceivedTimestamp":`)
	l.time(e.RequestReceived)
	l.raw(`,"stageTimestamp":`)
	l.time(e.Timestamp)
	forwarded, wasCut := forwardedFor(e.ForwardedFor)
	l.annotations(forwarded, e.Annotations)
	if e.RequestObject != nil {
		l.raw(`,"requestObject":`)
		l.b = append(l.b, e.RequestObject...)
	}
	l.raw("}\n")
	return wasCut
}

func (l *line) user(u *User) {
	l.raw(`{`)
	start := len(l.b)
	l.field(`,"username":`, u.Username, maxText)
	l.field(`,"uid":`, u.UID, maxWord)
	if len(u.Groups) > 0 {
		l.raw(`,"groups":`)
		l.list(u.Groups, len(l.b)+maxList)
	}
	if len(u.Extra) > 0 {
		l.raw(`,"extra":{`)
		l.extra(u.Extra)
		l.raw(`}`)
	}
	l.dropComma(start)
	l.raw(`}`)
}

func (l *line) extra(extra map[string][]string) {
	start := len(l.b)
	end := len(l.b) + maxList
	var few [16]string
	keys := slices.AppendSeq(few[:0], maps.Keys(extra))
	slices.Sort(keys)
	for _, key := range keys {
		l.raw(`,`)
		if len(l.b) > end {
			l.raw(`"` + cut + `":[]`)
			break
		}
		l.text(key, maxWord)
		l.raw(`:`)
		l.list(extra[key], end)
	}
	l.dropComma(start)
}

// list writes items until the line is end bytes long.
func (l *line) list(items []string, end int) {
	l.raw(`[`)
	for i, item := range items {
		if i > 0 {
			l.raw(`,`)
		}
		if len(l.b) > end {
			l.raw(`"` + cut + `"`)
			break
		}
		l.text(item, maxText)
	}
	l.raw(`]`)
}

func (l *line) object(o *ObjectRef) {
	l.raw(`,"objectRef":{`)
	start := len(l.b)
	l.field(`,"resource":`, o.Resource, maxWord)
	l.field(`,"namespace":`, o.Namespace, maxWord)
	l.field(`,"name":`, o.Name, maxWord)
	l.field(`,"apiGroup":`, o.APIGroup, maxWord)
	l.field(`,"apiVersion":`, o.APIVersion, maxWord)
	l.field(`,"subresource":`, o.Subresource, maxWord)
	l.dropComma(start)
	l.raw(`}`)
}

func (l *line) status(e *Event) {
	status := "Success"
	if e.Code >= 400 {
		status = "Failure"
	}
	l.raw(`,"responseStatus":{"status":"`)
	l.raw(status)
	l.raw(`"`)
	l.field(`,"message":`, e.Message, maxText)
	l.field(`,"reason":`, e.Reason, maxWord)
	l.raw(`,"code":`)
	l.b = strconv.AppendInt(l.b, int64(e.Code), 10)
	l.raw(`}`)
}

func (l *line) annotations(forwarded string, list []Annotation) {
	if forwarded != "" { // first, because the last ones may be cut
		list = append([]Annotation{{annotationForwardedFor, forwarded}}, list...)
	}
	open := l.host != ""
	end := len(l.b) + maxAnnotations
	l.field(`,"annotations":{"kuberelay/host":`, l.host, maxWord)
	for _, a := range list {
		if a.Value == "" {
			continue
		}
		if open {
			l.raw(`,`)
		} else {
			l.raw(`,"annotations":{`)
			open = true
		}
		if len(l.b) > end {
			l.raw(`"` + cut + `":"` + cut + `"`)
			break
		}
		l.text(a.Key, maxWord)
		l.raw(`:`)
		l.text(a.Value, maxAnnotation)
	}
	if open {
		l.raw(`}`)
	}
}

// dropComma removes the leading comma of the first field, if anything was
// written since start.
func (l *line) dropComma(start int) {
	if len(l.b) > start {
		l.b = slices.Delete(l.b, start, start+1)
	}
}

// field writes name, which includes the comma, quotes and colon, and value,
// unless value is empty.
func (l *line) field(name, value string, limit int) {
	if value != "" {
		l.raw(name)
		l.text(value, limit)
	}
}

// The range of RFC 3339: the years 1 to 9999.
const (
	minTime = -62135596800 // also the zero time
	maxTime = 253402300799
)

// time writes t as metav1.MicroTime does.
func (l *line) time(t time.Time) {
	if s := t.Unix(); t.IsZero() || s < minTime || s > maxTime {
		l.raw(`null`)
		return
	}
	// AppendFormat has a fast path for RFC3339, but not for custom layouts. So replace its trailing Z
	// with 1e6 + microseconds, which pads them with zeros, and then overwrite the leading 1 with the
	// decimal point.
	l.b = t.UTC().AppendFormat(append(l.b, '"'), time.RFC3339)
	point := len(l.b) - 1
	l.b = strconv.AppendInt(l.b[:point], int64(1e6+t.Nanosecond()/1e3), 10)
	l.b[point] = '.'
	l.raw(`Z"`)
}

// raw appends valid JSON.
func (l *line) raw(s string) { l.b = append(l.b, s...) }

// text writes s as a JSON string of at most limit bytes and its quotes.
func (l *line) text(s string, limit int) {
	l.raw(`"`)
	l.escaped(s, len(l.b)+limit)
	l.raw(`"`)
}

// escaped appends s as the inside of a JSON string. If the line would become
// longer than end, it ends in cut, and escaped returns false. Unprintable
// characters are escaped, since the log is also read in terminals: control
// characters, line separators, direction marks. Invalid UTF-8 becomes U+FFFD.
func (l *line) escaped(s string, end int) bool {
	b := l.b
	end -= len(cut)
	for i := 0; i < len(s); {
		run := i
		for run < len(s) && plain[s[run]] {
			run++
		}
		if len(b)+run-i > end {
			l.b = append(append(b, s[i:i+max(end-len(b), 0)]...), cut...)
			return false
		}
		b = append(b, s[i:run]...)
		if i = run; i == len(s) {
			break
		}
		l.b = b // The text is cut here if the next character does not fit.
		size := 1
		if s[i] < utf8.RuneSelf {
			b = appendEscape(b, s[i])
		} else {
			var r rune
			r, size = utf8.DecodeRuneInString(s[i:])
			b = appendRune(b, r, size)
		}
		if len(b) > end {
			l.raw(cut)
			return false
		}
		i += size
	}
	l.b = b
	return true
}

// plain are the bytes that need no escaping in a JSON string.
var plain = func() (t [256]bool) {
	for c := range utf8.RuneSelf {
		t[c] = c >= ' ' && c != '"' && c != '\\' && c != 0x7f
	}
	return t
}()

const hex = "0123456789abcdef"

// appendEscape appends an ASCII character that is not plain.
func appendEscape(b []byte, c byte) []byte {
	switch c {
	case '"', '\\':
		return append(b, '\\', c)
	case '\n':
		return append(b, `\n`...)
	case '\t':
		return append(b, `\t`...)
	}
	return append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
}

// appendRune appends a character that is not ASCII. Invalid UTF-8 has size 1.
func appendRune(b []byte, r rune, size int) []byte {
	if unicode.IsPrint(r) && size > 1 {
		return utf8.AppendRune(b, r)
	}
	return terminal.AppendEscape(b, r)
}
