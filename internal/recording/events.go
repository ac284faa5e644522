package recording

import (
	"encoding/binary"
	"math/bits"
	"strconv"
	"time"
	"unicode/utf8"
)

// The codes of events. All but the last are asciicast's own; players skip what they do not know.
const (
	codeOutput = 'o'
	codeInput  = 'i'
	codeResize = 'r'
	codeMarker = 'm'
	codeBinary = 'b'
)

// events is a buffer of asciicast lines that share one timestamp.
type events struct {
	at        time.Duration // since the session began
	lines     []byte
	encrypted []byte // a buffer for [file.encode]
}

// add appends an event whose text is the concatenated parts.
func (e *events) add(code byte, parts ...[]byte) {
	b := strconv.AppendInt(append(e.lines, '['), int64(e.at/time.Second), 10)
	point := len(b)
	b = strconv.AppendInt(b, (e.at%time.Second + time.Second).Microseconds(), 10)
	b[point] = '.' // replaces the leading 1, which was added to zero-pad the microseconds
	b = append(b, ',', '"', code, '"', ',', '"')
	for _, part := range parts {
		b = appendEscaped(b, part)
	}
	b = append(b, '"', ']', '\n')
	e.lines = b
}

// appendEscaped appends the inside of a JSON string. Bytes that are not UTF-8 become U+FFFD. Unlike
// encoding/json, it also escapes DEL and C1, so that a file cannot drive a terminal; and it needs
// no allocation.
func appendEscaped(b, text []byte) []byte {
	const digits = "0123456789abcdef"
	for {
		n := plainPrefix(text)
		b = append(b, text[:n]...)
		text = text[n:]
		if len(text) == 0 {
			return b
		}
		r, size := utf8.DecodeRune(text)
		switch {
		case r == '\n':
			b = append(b, '\\', 'n')
		case r == '\r':
			b = append(b, '\\', 'r')
		case r == '"', r == '\\':
			b = append(b, '\\', byte(r))
		case r < ' ', 0x7f <= r && r < 0xa0:
			b = append(b, '\\', 'u', '0', '0', digits[r>>4], digits[r&0xf])
		default:
			b = utf8.AppendRune(b, r)
		}
		text = text[size:]
	}
}

// plainPrefix returns how many leading bytes of text are ASCII that needs no escape. It checks eight
// bytes at a time, because all output goes through it.
func plainPrefix(text []byte) (n int) {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	for ; len(text)-n >= 8; n += 8 {
		// A byte's high bit is set by a borrow if it is below a space or equals a quote or a
		// backslash, and by a carry if it is DEL. Neither disturbs an earlier byte.
		w := binary.LittleEndian.Uint64(text[n:])
		if found := (w | (w + ones) | (w - ' '*ones) | (w ^ '"'*ones - ones) | (w ^ '\\'*ones - ones)) & highs; found != 0 {
			return n + bits.TrailingZeros64(found)/8
		}
	}
	for n < len(text) && ' ' <= text[n] && text[n] < 0x7f && text[n] != '"' && text[n] != '\\' {
		n++
	}
	return n
}
