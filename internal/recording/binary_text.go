package recording

import (
	"bytes"
	"encoding/binary"
	"unicode/utf8"
)

const (
	// minText is how many bytes of UTF-8, up to the end of a line, begin text after binary data. Compressed data has
	// so many by chance less than once in 100 GB.
	minText = 32
	// minLastText replaces minText at the end of a stream, if the last line has no line feed.
	minLastText = 16
	// maxShortText is how much is recorded of the texts under sniffSize that have binary data after them. A dump has
	// such a text for each row.
	maxShortText = 16 << 10
	// maxFoundText is how much text is recorded of a binary stream.
	maxFoundText = 16 << 20
	// maxTextLine is the length after which a line counts as ended.
	maxTextLine = 64 << 10
)

// textState is what a [textFinder] takes the stream's current bytes for.
type textState uint8

const (
	// inText is text, in which a NUL is only a separator, as in /proc/1/cmdline. A stream begins in this state.
	inText textState = iota
	// inBinary follows any other binary byte, or more than maxTextLine bytes with NULs and without a line.
	inBinary
	// inShortText follows binary data, and may be a string within that data until it has sniffSize bytes.
	inShortText
)

// textFinder finds the lines of text in a binary stream, wherever the stream is split. A run is a sequence of bytes
// without a binary byte. A line ends with a line feed, so the unfinished line at the end of a run is left out.
type textFinder struct {
	found []byte // text to record; the caller empties it
	full  bool   // text was left out because of maxFoundText

	state textState
	run   int    // the length of the current run so far
	held  []byte // the end of that run, which is not in found yet

	total      int  // counts towards maxFoundText
	short      int  // counts towards maxShortText
	sinceLine  int  // bytes since the last recorded line, in the state inText
	unfinished bool // the recorded text does not end with a line feed
	abandoned  bool // the run of that unfinished line has ended
}

// binaryBytes are the bytes that text does not have: 0xff, and the control characters other than those from BS to SI,
// and ESC.
var binaryBytes = func() (is [256]bool) {
	for b := range ' ' {
		is[b] = b < '\b' || b > 0x0f && b != 0x1b
	}
	is[0xff] = true
	return is
}()

// add takes the stream's next bytes. They are fewer than maxTextLine, so that skip passes no line of that length.
func (t *textFinder) add(data []byte) {
	for len(data) > 0 && !t.full {
		if t.state == inBinary && t.run == 0 {
			data = data[t.skip(data):]
		}
		n := 0
		for n < len(data) && !binaryBytes[data[n]] {
			n++
		}
		t.extendRun(data[:n])
		if n == len(data) {
			return
		}
		t.endRun()
		t.sinceLine++
		if data[n] != 0 || t.state != inText || t.sinceLine > maxTextLine {
			t.state = inBinary
		}
		data = data[n+1:]
	}
}

// skip returns the start of the first run in data that may be recorded. It examines few of the bytes, because nearly
// all of a large binary stream ends here.
func (t *textFinder) skip(data []byte) (start int) {
	if t.short > maxShortText {
		for {
			n := lastRun(data[start:min(start+sniffSize, len(data))])
			if n == 0 {
				return start
			}
			start += n
		}
	}
	for from := minText - 1; from < len(data); {
		i := bytes.IndexByte(data[from:], '\n')
		if i < 0 {
			break
		}
		end := from + i + 1
		if hasStrayContinuation((*[minText]byte)(data[end-minText:])) {
			from = end
			continue
		}
		n := textSuffix(data[:end], minText)
		if n >= minText {
			return lastRun(data[:end])
		}
		from = end - n + minText - 1
	}
	return lastRun(data)
}

// hasStrayContinuation reports whether it finds a UTF-8 continuation byte after an ASCII one. That rules out nearly
// all compressed data without a branch that the processor would mispredict.
func hasStrayContinuation(data *[minText]byte) bool {
	const highs = 0x8080808080808000 // without the first byte, whose predecessor is not in the word
	var found uint64
	for i := 0; i < minText; i += 8 {
		w := binary.LittleEndian.Uint64(data[i:])
		found |= w &^ (w << 1) &^ (w << 8)
	}
	return found&highs != 0
}

// lastRun returns the position after the last binary byte, or 0.
func lastRun(data []byte) int {
	n := len(data)
	for n > 0 && !binaryBytes[data[n-1]] {
		n--
	}
	return n
}

// textSuffix returns how many bytes at the end of data are UTF-8 without a binary byte. It stops counting at enough.
func textSuffix(data []byte, enough int) (n int) {
	for n < min(enough, len(data)) && !binaryBytes[data[len(data)-n-1]] {
		r, size := utf8.DecodeLastRune(data[:len(data)-n])
		if r == utf8.RuneError && size == 1 {
			break
		}
		n += size
	}
	return n
}

func (t *textFinder) extendRun(text []byte) {
	for len(text) > 0 {
		n := min(len(text), maxTextLine-len(t.held))
		lineFeed := bytes.IndexByte(text[:n], '\n')
		if lineFeed >= 0 {
			n = lineFeed + 1
		}
		t.held = append(t.held, text[:n]...)
		t.run += n
		t.sinceLine += n
		text = text[n:]
		if lineFeed >= 0 || len(t.held) == maxTextLine {
			t.endLine()
		}
	}
}

// endLine records the held lines, if they are text.
func (t *textFinder) endLine() {
	if t.state == inBinary {
		if textSuffix(t.held[:wholeRunes(t.held)], minText) < minText {
			if len(t.held) == maxTextLine {
				t.held = t.held[:0]
			}
			return
		}
		t.trimBinary()
		t.state = inShortText
	}
	if t.state == inShortText && t.run < sniffSize {
		t.short += len(t.held)
		if t.short > maxShortText {
			return // the run may still grow, or end the stream
		}
	}
	t.keep()
}

// trimBinary removes the end of the binary data from the first held line: everything up to the last byte that is not
// UTF-8, or that would make a terminal hide text.
func (t *textFinder) trimBinary() {
	line, _, _ := bytes.Cut(t.held[:wholeRunes(t.held)], []byte("\n"))
	start := len(line) - textSuffix(line, len(line))
	if i := bytes.LastIndexByte(line, 0x1b); i >= start && !bytes.HasPrefix(line[i+1:], []byte("[")) {
		start = i + 1
	}
	t.held = append(t.held[:0], t.held[start:]...)
}

// keep moves the held bytes to found, unless they are only blanks after a binary byte, as in UTF-16.
func (t *textFinder) keep() {
	text := t.held
	t.held = t.held[:0]
	if len(text) == 0 || t.run == len(text) && len(bytes.TrimSpace(text)) == 0 {
		return
	}
	t.total += len(text)
	if t.total > maxFoundText {
		t.full = true
		return
	}
	if t.abandoned {
		t.found = append(t.found, '\n')
	}
	t.found = append(t.found, text...)
	t.unfinished = text[len(text)-1] != '\n'
	t.abandoned = false
	t.sinceLine = 0
}

func (t *textFinder) endRun() {
	t.run = 0
	t.held = t.held[:0]
	t.abandoned = t.unfinished
}

// restart continues as at the start of a stream, after binary data whose end is known.
func (t *textFinder) restart() {
	t.endRun()
	t.state = inText
	t.sinceLine = 0
}

// recordedAlready says that all bytes so far are in the recording, except for an incomplete UTF-8 sequence.
func (t *textFinder) recordedAlready(text, incomplete []byte) {
	t.held = append(t.held[:0], incomplete...)
	t.unfinished = len(text) > 0 && text[len(text)-1] != '\n'
}

// finish returns the text at the end of the stream.
func (t *textFinder) finish() []byte {
	t.found = t.found[:0]
	if t.state == inBinary {
		t.held = t.held[len(t.held)-textSuffix(t.held, len(t.held)):]
		t.trimBinary()
		if len(t.held) < minLastText && bytes.LastIndexByte(t.held, '\n') < 1 {
			return nil
		}
	}
	t.keep()
	return t.found
}
