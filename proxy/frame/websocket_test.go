package frame

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestOnlyACloseFrameClosesAWebSocket(t *testing.T) {
	var f WebSocket
	if f.Advance([]byte("\x82\x02\x88\x00\x89\x00")); f.Closed() {
		t.Error("closed after a message and a ping")
	}
	if f.Advance(append(Close(InternalError, "why"), "\x8a\x00"...)); !f.Closed() {
		t.Error("open after a close frame")
	}
}

// wsFrame is a server's or, with a mask, a client's frame.
func wsFrame(masked bool, payload int) []byte {
	mask := byte(0)
	if masked {
		mask = 0x80
	}
	b := []byte{0x82}
	switch {
	case payload < 126:
		b = append(b, mask|byte(payload))
	case payload <= 0xffff:
		b = binary.BigEndian.AppendUint16(append(b, mask|126), uint16(payload))
	default:
		b = binary.BigEndian.AppendUint64(append(b, mask|127), uint64(payload))
	}
	if masked {
		b = append(b, 1, 2, 3, 4)
	}
	return append(b, bytes.Repeat([]byte{0xff}, payload)...)
}

func TestWebSocketFindsFrameEnds(t *testing.T) {
	var stream []byte
	ends := map[int]bool{0: true}
	for _, size := range []int{0, 1, 125, 126, 127, 0xffff, 0x10000} {
		for _, masked := range []bool{false, true} {
			stream = append(stream, wsFrame(masked, size)...)
			ends[len(stream)] = true
		}
	}
	for _, step := range []int{1, 2, 3, 7, 4096, len(stream)} {
		var f WebSocket
		for at := 0; at < len(stream); {
			next := min(at+step, len(stream))
			f.Advance(stream[at:next])
			at = next
			if f.Boundary() != ends[at] {
				t.Fatalf("in steps of %d, after %d bytes: boundary %t, want %t", step, at, f.Boundary(), ends[at])
			}
		}
	}
}

func TestCloseFrameIsOneFrame(t *testing.T) {
	for name, reason := range map[string]string{"short": "the client was revoked", "long": string(bytes.Repeat([]byte("x"), 300)), "none": "", "not ASCII": strings.Repeat("ä", 100)} {
		t.Run(name, func(t *testing.T) {
			b := Close(PolicyViolation, reason)
			var f WebSocket
			f.Advance(b)
			if !f.Boundary() || len(b) > 127 || b[0] != 0x88 || binary.BigEndian.Uint16(b[2:]) != 1008 || !utf8.Valid(b[4:]) {
				t.Errorf("%x is not one close frame with code 1008", b)
			}
		})
	}
}

func FuzzWebSocket(f *testing.F) {
	f.Add(wsFrame(false, 5), 1)
	f.Add(wsFrame(true, 200), 3)
	f.Add([]byte{0x82, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0, 1}, 2)
	f.Fuzz(func(t *testing.T, stream []byte, cut int) {
		var whole, parts WebSocket
		whole.Advance(stream)
		if len(stream) > 0 {
			cut = max(cut, -cut) % len(stream)
		} else {
			cut = 0
		}
		parts.Advance(stream[:max(cut, 0)])
		parts.Advance(stream[max(cut, 0):])
		if whole != parts && (whole.Boundary() != parts.Boundary() || whole.left != parts.left || whole.got != parts.got) {
			t.Errorf("whole %+v, in two parts %+v", whole, parts)
		}
	})
}

func TestAMessageIsOneFrame(t *testing.T) {
	for size, header := range map[int]string{1: "\x82\x01", 125: "\x82\x7d", 126: "\x82\x7e\x00\x7e"} {
		payload := strings.Repeat("x", size)
		if got := string(Message(false, []byte(payload))); got != header+payload {
			t.Errorf("%d bytes: got %q", size, got)
		}
	}
	if got := string(Message(true, []byte("a"))); got != "\x81\x01a" {
		t.Errorf("text: got %q", got)
	}
}

func TestWhatIsKnownOfTheLatestMessage(t *testing.T) {
	type known struct {
		first             byte
		inMessage, closed bool
	}
	for sent, want := range map[string]known{
		"\x82\x02ab":                  {first: 'a'},
		"\x82\x02ab\x81\x01":          {first: 'a', inMessage: true},
		"\x82\x02ab\x89\x01p":         {first: 'a'},
		"\x02\x01a\x89\x00":           {first: 'a', inMessage: true},
		"\x02\x01a\x80\x01b":          {first: 'a'},
		"\x82\x01a\x81\x01b\x88\x01c": {first: 'b', closed: true},
	} {
		var f WebSocket
		for i := range len(sent) {
			f.Step([]byte{sent[i]})
		}
		if got := (known{f.FirstByte(), f.InMessage(), f.Closed()}); got != want {
			t.Errorf("%q: got %+v, want %+v", sent, got, want)
		}
	}
}
