package emulator

import "unicode/utf8"

// state is where the parser is within the syntax of ECMA-48, section 5.
type state uint8

const (
	// ground is outside any sequence.
	ground state = iota
	// escape is after ESC, and before the final byte of an escape sequence.
	escape
	// control is after CSI, and before the final byte of a control sequence.
	control
	// payload is within OSC, DCS, APC, PM or SOS, whose content is dropped.
	payload
)

const (
	bel = 0x07
	can = 0x18
	sub = 0x1a
	esc = 0x1b
	del = 0x7f

	// maxSequence bounds the bytes between the introducer and the final byte. Three
	// 24-bit colours and all attributes need about 80.
	maxSequence = 128
)

// handler receives what the parser has recognized. The slices are valid during the call.
type handler interface {
	// ascii is a run of printable ASCII characters.
	ascii(run string)
	// character is another graphic character, or a C0 control other than ESC, CAN and SUB.
	character(r rune)
	// escape is ESC, intermediate bytes and a final byte.
	escape(intermediates []byte, final byte)
	// control is CSI, parameter and intermediate bytes, and a final byte.
	control(body []byte, final byte)
}

// parser splits text into characters and sequences, which may span calls. It keeps at most
// maxSequence bytes. The zero value is ready.
type parser struct {
	state   state
	body    []byte
	tooLong bool // the sequence is read to its end, and dropped
	osc     bool // the payload also ends at BEL
}

func (p *parser) parse(text string, h handler) {
	for text != "" {
		if n := p.asciiPrefix(text); n > 0 {
			h.ascii(text[:n])
			text = text[n:]
			continue
		}
		r, size := utf8.DecodeRuneInString(text)
		text = text[size:]
		switch {
		case r == esc:
			p.begin(escape)
		case r == can || r == sub:
			p.state = ground
		case r >= 0x80 && r < 0xa0: // a C1 control is short for ESC and a final byte
			p.begin(escape)
			p.finish(byte(r-0x40), h)
		case r == del:
			// Terminals ignore DEL.
		case p.state == payload:
			p.skip(r, h)
		case p.state == ground || r < ' ':
			h.character(r)
		case r > del: // no sequence has such a character
			p.state = ground
			h.character(r)
		case r >= '@' || (r >= '0' && p.state == escape):
			p.finish(byte(r), h)
		case len(p.body) < maxSequence:
			p.body = append(p.body, byte(r))
		default:
			p.tooLong = true
		}
	}
}

// asciiPrefix returns how many bytes at the start of text are printable ASCII outside any sequence.
func (p *parser) asciiPrefix(text string) (n int) {
	if p.state != ground {
		return 0
	}
	for n < len(text) && text[n]-' ' < del-' ' {
		n++
	}
	return n
}

func (p *parser) begin(s state) {
	p.state = s
	p.body = p.body[:0]
	p.tooLong = false
}

// skip drops a character of a payload. Unlike in a terminal, a line feed ends the payload:
// otherwise two bytes could hide the rest of a recording from its reader.
func (p *parser) skip(r rune, h handler) {
	switch {
	case r == '\n':
		p.state = ground
		h.character('\r')
		h.character(r)
	case r == bel && p.osc:
		p.state = ground
	}
}

func (p *parser) finish(final byte, h handler) {
	was := p.state
	p.state = ground
	if p.tooLong {
		return
	}
	switch {
	case was == control:
		h.control(p.body, final)
	case len(p.body) > 0:
		h.escape(p.body, final)
	case final == '[':
		p.begin(control)
	case final == ']' || final == 'P' || final == '_' || final == '^' || final == 'X' || final == 'k':
		// OSC, DCS, APC, PM and SOS. ESC k sets the title in screen and tmux.
		p.state = payload
		p.osc = final == ']' || final == 'k'
	default:
		h.escape(nil, final)
	}
}

// maxParameter is the largest number in a sequence. Some terminals hang on larger counts.
const maxParameter = 9999

// numbers appends the parameters of a control sequence to a slice, 0 for an omitted one. ok is false
// if the body has anything but digits and semicolons.
func numbers(to []int, body []byte) (_ []int, ok bool) {
	if len(body) == 0 {
		return to, true
	}
	n := 0
	for _, b := range body {
		switch {
		case b == ';':
			to = append(to, n)
			n = 0
		case b >= '0' && b <= '9':
			n = min(n*10+int(b-'0'), maxParameter)
		default:
			return nil, false
		}
	}
	return append(to, n), true
}
