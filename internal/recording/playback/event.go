package playback

import (
	"bytes"
	"encoding/json"
	"strconv"
	"time"
	"unicode/utf8"
)

type event struct {
	seconds    float64 // since the start
	code, data string
}

// at returns the event's time, clamped so that a damaged file cannot cause an overflow.
func (e event) at() time.Duration {
	return time.Duration(min(max(e.seconds, 0), longestPause.Seconds()) * float64(time.Second))
}

// parseEvent reads any JSON form of an event.
func parseEvent(line []byte) (e event, ok bool) {
	fields := []any{&e.seconds, &e.code, &e.data}
	err := json.Unmarshal(line, &fields)
	return e, err == nil && len(fields) == 3 && e.code != ""
}

// parseOwnEvent reads only the form of an event that kuberelay writes, such as [1.5,"o","a\r\n"].
// A search would otherwise spend most of its time in encoding/json. scratch is a buffer to reuse.
func parseOwnEvent(line []byte, scratch *[]byte) (e event, ok bool) {
	number, rest, _ := bytes.Cut(line, []byte(`,"`))
	number, opened := bytes.CutPrefix(number, []byte("["))
	rest, closed := bytes.CutSuffix(rest, []byte(`"]`))
	hasCode := len(rest) >= 4 && 'a' <= rest[0] && rest[0] <= 'z' && string(rest[1:4]) == `","`
	if !opened || !closed || !isDecimal(number) || !hasCode {
		return e, false
	}
	text, ok := appendUnescaped((*scratch)[:0], rest[4:])
	*scratch = text
	if !ok || !utf8.Valid(text) {
		return e, false
	}
	seconds, err := strconv.ParseFloat(string(number), 64)
	return event{seconds, string(rest[:1]), string(text)}, err == nil
}

// isDecimal reports whether a text is a JSON number with a fraction, and without sign or exponent.
func isDecimal(text []byte) bool {
	point := bytes.IndexByte(text, '.')
	for i, b := range text {
		if i != point && (b < '0' || b > '9') {
			return false
		}
	}
	return point > 0 && point < len(text)-1 && (text[0] != '0' || point == 1)
}

// appendUnescaped appends the value of a JSON string, given without its quotes.
func appendUnescaped(to, text []byte) (_ []byte, ok bool) {
	for {
		n := 0
		for n < len(text) && text[n] >= ' ' && text[n] != '\\' && text[n] != '"' {
			n++
		}
		to = append(to, text[:n]...)
		text = text[n:]
		switch {
		case len(text) == 0:
			return to, true
		case len(text) < 2 || text[0] != '\\':
			return to, false
		case text[1] == 'n':
			to = append(to, '\n')
			text = text[2:]
		case text[1] == 'r':
			to = append(to, '\r')
			text = text[2:]
		case text[1] == '"' || text[1] == '\\':
			to = append(to, text[1])
			text = text[2:]
		case len(text) >= 6 && string(text[1:4]) == "u00":
			r, err := strconv.ParseUint(string(text[4:6]), 16, 8)
			if err != nil {
				return to, false
			}
			to = utf8.AppendRune(to, rune(r))
			text = text[6:]
		default:
			return to, false
		}
	}
}
