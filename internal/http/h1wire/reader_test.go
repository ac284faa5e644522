package h1wire

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestHeadsAreBoundedAndCheckedEarly(t *testing.T) {
	for name, in := range map[string]string{
		"too long":            "HTTP/1.1 200 OK\r\nA: " + strings.Repeat("x", 20<<10) + "\r\n\r\n",
		"endless":             "HTTP/1.1 200 OK\r\n" + strings.Repeat("A: b\r\n", 20<<10),
		"not HTTP":            "SSH-2.0-x\r\n",
		"the TLS of a server": "\x15\x03\x01\x00\x02\x02\x46",
	} {
		t.Run(name, func(t *testing.T) {
			rd := Reader{Source: io.MultiReader(strings.NewReader(in), iotest.ErrReader(errors.New("read on")))}
			if _, err := rd.Headers("HTTP/1.", 16<<10); !errors.Is(err, ErrMalformed) {
				t.Errorf("error %v", err)
			}
			if len(rd.buf) > 64<<10 {
				t.Errorf("%d bytes were buffered", len(rd.buf))
			}
		})
	}
}

func TestShrinkKeepsWhatFollowsALargeHeaderBlock(t *testing.T) {
	block := "A: " + strings.Repeat("x", 40<<10) + "\r\n\r\n"
	rd := Reader{Source: strings.NewReader(block + "the body")}
	if got, err := rd.Headers("", 1<<20); string(got) != block || err != nil {
		t.Fatalf("%d bytes, %v", len(got), err)
	}
	rd.Shrink()
	if rd.Discard(4); string(rd.Peek()) != "body" || len(rd.buf) != ReadBufferSize {
		t.Errorf("%q in a buffer of %d bytes", rd.Peek(), len(rd.buf))
	}
	if _, err := rd.Headers("", 1<<20); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("an unfinished header block: %v", err)
	}
	if rd.Release(); rd.Buffered() != 0 {
		t.Error("bytes are left after Release")
	}
}
