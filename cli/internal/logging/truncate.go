package logging

import (
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Bounds of a line, in bytes after escaping. Much of what is logged comes
// from clients and API servers.
const (
	maxField = 4 << 10
	// maxTrace is for fields with goroutines' stacks: journald cuts lines at 48
	// KiB.
	maxTrace = 40 << 10
)

// cutMark marks a text that was cut.
const cutMark = "[cut]"

// bounded is a core that limits the length of its lines.
type bounded struct{ zapcore.Core }

// With implements [zapcore.Core].
func (b bounded) With(fields []zapcore.Field) zapcore.Core {
	return bounded{b.Core.With(cutAll(fields))}
}

// Check implements [zapcore.Core].
func (b bounded) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if b.Enabled(e.Level) {
		return checked.AddCore(e, b)
	}
	return checked
}

// Write implements [zapcore.Core].
func (b bounded) Write(e zapcore.Entry, fields []zapcore.Field) error {
	e.Message = cut(e.Message, maxField)
	return b.Core.Write(e, cutAll(fields))
}

// cutAll returns the fields with long values cut. It copies them only if it
// changes one.
func cutAll(fields []zapcore.Field) []zapcore.Field {
	copied := false
	for i, f := range fields {
		short, long := cutField(f)
		if !long {
			continue
		}
		if !copied {
			fields = slices.Clone(fields)
			copied = true
		}
		fields[i] = short
	}
	return fields
}

// cutField returns the field with its value cut, if it is, or may be, too long.
func cutField(f zapcore.Field) (short zapcore.Field, long bool) {
	limit := maxField
	if f.Key == "goroutines" || f.Key == "stack" {
		limit = maxTrace
	}
	var text string
	switch f.Type {
	case zapcore.StringType:
		text = f.String
	case zapcore.ErrorType, zapcore.StringerType:
		text = textOf(f.Interface)
	case zapcore.ArrayMarshalerType:
		if list, ok := f.Interface.(zapcore.ArrayMarshaler); ok {
			return zap.Array(f.Key, shortList{list}), true
		}
	default: // a number, a time or a bool
	}
	if fits(text, limit) {
		return f, false
	}
	return zap.String(f.Key, cut(text, limit)), true
}

// textOf returns the text of an error or a [fmt.Stringer]. If that panics, as on a nil pointer, it returns
// "" and leaves the reporting to zap.
func textOf(v any) (text string) {
	defer func() { _ = recover() }()
	if err, ok := v.(error); ok {
		return err.Error()
	}
	return fmt.Sprint(v)
}

// shortList is a list whose texts have at most maxField bytes together.
type shortList struct{ zapcore.ArrayMarshaler }

// MarshalLogArray implements [zapcore.ArrayMarshaler].
func (l shortList) MarshalLogArray(to zapcore.ArrayEncoder) error {
	return l.ArrayMarshaler.MarshalLogArray(&shortTexts{ArrayEncoder: to, room: maxField})
}

// shortTexts leaves out the texts for which there is no more room.
type shortTexts struct {
	zapcore.ArrayEncoder
	room int
	full bool
}

// AppendString implements [zapcore.PrimitiveArrayEncoder].
func (e *shortTexts) AppendString(s string) {
	if e.full {
		return
	}
	if e.room <= 0 || !fits(s, e.room) {
		s = cut(s, max(e.room, len(cutMark)))
		e.full = true
	}
	_, size := prefix(s, e.room)
	e.room -= size + len(`"",`)
	e.ArrayEncoder.AppendString(s)
}

func cut(s string, limit int) string {
	if fits(s, limit) {
		return s
	}
	start, _ := prefix(s, limit-len(cutMark))
	return start + cutMark
}

// longestEscape is the most that one byte becomes: a control character, or invalid UTF-8.
const longestEscape = len(`\ufffd`)

func fits(s string, limit int) bool {
	if len(s) <= limit/longestEscape {
		return true
	}
	start, _ := prefix(s, limit)
	return len(start) == len(s)
}

// prefix returns the longest prefix of s that fits into limit bytes when it is escaped for JSON or the
// console, and an upper bound of its escaped size.
func prefix(s string, limit int) (start string, size int) {
	for i, r := range s {
		n := utf8.RuneLen(r)
		switch {
		case r == '"' || r == '\\' || r == '\n' || r == '\r' || r == '\t':
			n = 2
		case r == utf8.RuneError:
			n = longestEscape
		case !strconv.IsPrint(r):
			n *= longestEscape
		}
		if size+n > limit {
			return s[:i], size
		}
		size += n
	}
	return s, size
}
