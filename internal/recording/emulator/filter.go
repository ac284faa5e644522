package emulator

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Filter passes text and the sequences that draw on the screen: cursor movement, erasing, scrolling, colors,
// line drawing and the alternate screen. It drops everything else, such as sequences that set the title or
// the clipboard, query the terminal, change keyboard and mouse modes, print, ring the bell, or erase the
// scrollback.
//
// Only whole sequences are passed, so the terminal is never left within one. The zero value is ready.
type Filter struct {
	// KeepColumn replaces a bare line feed with IND (ESC D), which moves down in the same column. Use it to
	// show output from a raw-mode terminal on a cooked-mode one, whose driver would add a carriage return.
	KeepColumn bool

	parser    parser
	out       []byte
	last      rune // the last character; 0 after a sequence
	sequences bool // a sequence or a shift of the character set was passed
	midLine   bool // the cursor may be anywhere but at the start of a line
	alternate int  // the mode that has switched to the alternate screen; 0: none
	origin    bool // DECOM is set
}

// Pass filters the next piece of text. The result is valid until the next call.
func (f *Filter) Pass(text string) []byte {
	f.out = f.out[:0]
	f.parser.parse(text, f)
	return f.out
}

// defaults resets the modes that filtered output can change, without moving the cursor: margins (between
// saving and restoring the cursor), attributes, character sets, insertion, reverse video, wrapping, and the
// cursor's visibility and shape.
const defaults = "\x1b7\x1b[?69l\x1b[r\x1b8\x1b[0m\x0f\x1b(B\x1b)B\x1b[4l\x1b[?5l\x1b[?7h\x1b[?25h\x1b[0 q"

// Restore returns the bytes that put the terminal back into its default state, at the start of a line. The
// result is empty after whole lines of plain text.
func (f *Filter) Restore() []byte {
	f.out = f.out[:0]
	if f.sequences {
		f.reset()
	}
	if f.midLine {
		f.out = append(f.out, "\r\n"...)
	}
	return f.out
}

func (f *Filter) reset() {
	if f.origin {
		f.mode(6, 'l')
	}
	if f.alternate != 0 {
		f.mode(f.alternate, 'l')
	}
	f.out = append(f.out, defaults...)
}

func (f *Filter) ascii(run string) {
	f.out = append(f.out, run...)
	f.midLine = true
	f.last = rune(run[len(run)-1])
}

func (f *Filter) character(r rune) {
	switch {
	case r == '\n' && f.KeepColumn && f.last != '\r':
		f.out = append(f.out, esc, 'D')
	case r == 0x0e || r == 0x0f: // SO and SI, for line drawing
		f.out = append(f.out, byte(r))
		f.sequences = true
	case r >= ' ' || (r >= '\b' && r <= '\r'):
		f.out = utf8.AppendRune(f.out, r)
		f.midLine = r != '\n'
	default:
		return
	}
	f.last = r
}

func (f *Filter) escape(intermediates []byte, final byte) {
	switch sequence := string(intermediates) + string(final); sequence {
	case "7", "8", "D", "E", "M", // save and restore the cursor; a line down or up
		"(0", "(B", ")0", ")B": // line drawing or ASCII
		f.sequence("\x1b", intermediates, final)
	case "c": // a full reset would also erase the scrollback and the reader's settings
		f.reset()
		f.sequence("\x1b[H\x1b[2", nil, 'J')
	}
}

func (f *Filter) control(body []byte, final byte) {
	const csi = "\x1b["
	rest, private := bytes.CutPrefix(body, []byte("?"))
	parameters, plain := numbers(make([]int, 0, 8), rest)
	switch {
	case final == 'm' && len(bytes.Trim(body, "0123456789;:")) == 0, // colors and attributes
		final == 'p' && string(body) == "!",                                                  // soft reset
		final == 'q' && len(body) == 2 && body[0] >= '0' && body[0] <= '6' && body[1] == ' ': // the cursor's shape
		f.sequence(csi, body, final)
	case !plain:
		return
	case final == 'h' || final == 'l':
		for _, n := range parameters {
			if private {
				f.mode(n, final)
			} else if n == 4 { // insertion
				f.sequence(csi, []byte("4"), final)
			}
		}
	case !private && draws(parameters, final):
		digits := make([]byte, 0, 16)
		for i, n := range parameters {
			if i > 0 {
				digits = append(digits, ';')
			}
			if n > 0 {
				digits = strconv.AppendInt(digits, int64(n), 10)
			}
		}
		f.sequence(csi, digits, final)
	}
}

// draws reports whether a control sequence without intermediate bytes only changes the screen.
func draws(parameters []int, final byte) bool {
	switch final {
	case 'H', 'f', 'r', 's': // position; margins, or saving the cursor
		return len(parameters) <= 2
	case 'J': // 3 erases the scrollback
		if len(parameters) == 0 {
			return true
		}
		return len(parameters) == 1 && parameters[0] <= 2
	case 'u':
		return len(parameters) == 0
	}
	// With more parameters, T starts mouse tracking.
	return len(parameters) <= 1 && strings.IndexByte("@ABCDEFGIKLMPSTXZ`abde", final) >= 0
}

// mode sets (h) or resets (l) a private mode, if that only changes the screen.
func (f *Filter) mode(n int, final byte) {
	switch n {
	case 5, 7, 25, 69, 1048: // reverse video, wrapping, the cursor, left and right margins, saving the cursor
	case 6:
		f.origin = final == 'h'
	case 47, 1047, 1049:
		f.alternate = n
		if final == 'l' {
			f.alternate = 0
		}
	default:
		return
	}
	f.sequence("\x1b[?", strconv.AppendInt(nil, int64(n), 10), final)
}

func (f *Filter) sequence(introducer string, body []byte, final byte) {
	f.out = append(append(append(f.out, introducer...), body...), final)
	f.last = 0
	f.sequences = true
	f.midLine = f.midLine || final != 'm'
}
