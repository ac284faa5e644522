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
