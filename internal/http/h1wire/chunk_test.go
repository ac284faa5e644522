package h1wire

import (
	"bytes"
	"errors"
	"io"
	"net/http/httputil"
	"strings"
	"testing"
)

func TestChunkedBodiesThatAreRefused(t *testing.T) {
	for name, in := range map[string]string{
		"lone LF after size":   "5\nhello\r\n0\r\n\r\n",
		"lone LF after data":   "5\r\nhello\n0\r\n\r\n",
		"data too long":        "5\r\nhello!\r\n0\r\n\r\n",
		"no size":              "\r\nhello",
		"signed size":          "+5\r\nhello\r\n0\r\n\r\n",
		"huge size":            "ffffffffffffffff\r\nhello",
		"0x":                   "0x5\r\nhello\r\n0\r\n\r\n",
		"long extension":       "5;" + strings.Repeat("x", 5000) + "\r\nhello\r\n0\r\n\r\n",
		"trailer without name": "0\r\n: x\r\n\r\n",
		"lone LF as trailer":   "0\r\n\n\r\n",
		"lone LF in trailer":   "0\r\na: b\n\n",
		"long trailer":         "0\r\na: " + strings.Repeat("x", maxTrailer) + "\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			rd, c := &Reader{Source: strings.NewReader(in)}, &ChunkReader{}
			var err error
			for p := make([]byte, 512); err == nil; {
				_, err = c.Read(rd, p)
			}
			if !errors.Is(err, ErrMalformed) {
				t.Errorf("error %v", err)
			}
		})
	}
}

// A watch's event must be passed on before the next one arrives.
func TestChunksAreReturnedAsTheyArrive(t *testing.T) {
	r, w := io.Pipe()
	defer func() { _ = w.Close() }()
	rd, c := &Reader{Source: r}, &ChunkReader{}
	for _, in := range []string{"5\r\nhello\r\n", "3\r\nab", "c\r\n2\r\nde\r\n4", "\r\nfghi\r\n0\r\n", "\r\n"} {
		go func() { _, _ = io.WriteString(w, in) }()
		p := make([]byte, 100)
		n, err := c.Read(rd, p)
		if got, want := string(p[:n]), strings.Join(strings.FieldsFunc(in, func(r rune) bool { return r < 'a' || r > 'z' }), ""); got != want {
			t.Errorf("after %q: %q, want %q", in, got, want)
		}
		if (err == io.EOF) != (in == "\r\n") || err != nil && err != io.EOF {
			t.Errorf("after %q: %v", in, err)
		}
	}
}

// FuzzChunked compares with net/http/httputil, and reads with many sizes.
func FuzzChunked(f *testing.F) {
	f.Add([]byte("5\r\nhello\r\n0\r\n\r\n"), 3)
	f.Add([]byte("A;x\r\n0123456789\r\n00\r\nT: v\r\n\r\nrest"), 4096)
	f.Add([]byte("1 \r\na\r\n1\t\r\nb\r\n0\r\n\r\n"), 1)
	f.Fuzz(func(t *testing.T, in []byte, size int) {
		if size < 1 || size > 1<<16 {
			return
		}
		rd, c := &Reader{Source: bytes.NewReader(in)}, &ChunkReader{}
		var got []byte
		var err error
		for p := make([]byte, size); err == nil; {
			var n int
			n, err = c.Read(rd, p)
			got = append(got, p[:n]...)
			if n == 0 && err == nil {
				t.Fatal("nothing was read, without an error")
			}
		}
		if err != io.EOF {
			return
		}
		want, err := io.ReadAll(httputil.NewChunkedReader(bytes.NewReader(in)))
		if err != nil || !bytes.Equal(got, want) {
			t.Fatalf("got %q, net/http %q, %v", got, want, err)
		}
	})
}
