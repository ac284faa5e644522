package h1wire

import (
	"errors"
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/http/httpguts"
)

func TestEveryByteAtEveryPlaceIsJudgedAsByNetHTTP(t *testing.T) {
	for _, text := range []string{"X-Remote-Extra-Scope", "\t \x80\xff~ !\x80\xff~ \xa0\x9f\xff~  \t"} {
		for at := range len(text) {
			for c := range 256 {
				s := text[:at] + string([]byte{byte(c)}) + text[at+1:]
				if got := IsFieldValue(s); got != httpguts.ValidHeaderFieldValue(s) {
					t.Errorf("%q is a value: %t", s, got)
				}
				name, _, ok := cutName(s + ":")
				if c != ':' && (ok != httpguts.ValidHeaderFieldName(s) || ok && name != http.CanonicalHeaderKey(s)) {
					t.Errorf("%q is a name: %t, %q", s, ok, name)
				}
			}
		}
	}
}

func TestFramingFields(t *testing.T) {
	h, err := ParseFields("content-length: 5 \r\nContent-Length:\t5\r\nTrailer: a, ,b\nTransfer-Encoding: Chunked\r\n\r\n")
	if err != nil {
		t.Fatal(err)
	}
	n, err := ParseLengths(h["Content-Length"])
	if KeepFirstLength(h, h["Content-Length"]); n != 5 || err != nil || len(h["Content-Length"]) != 1 {
		t.Errorf("the length is %d, %v, in %q", n, err, h["Content-Length"])
	}
	if trailer, err := DeclaredTrailer(h); !cmp.Equal(trailer, http.Header{"A": nil, "B": nil}) || err != nil || h["Trailer"] != nil {
		t.Errorf("the trailer is %v, %v", trailer, err)
	}
	if !IsChunked(h["Transfer-Encoding"]) || IsChunked([]string{"chun\u212aed"}) {
		t.Error("only ASCII letters may differ in case")
	}
}

func TestFieldsThatAreRefused(t *testing.T) {
	for _, fields := range []string{
		"A: b\r\n c\r\n\r\n", "A: \x00\r\n\r\n", "A\r\n\r\n", "\r\nA: b\r\n",
		"Content-Length: 5\r\nContent-Length: 6\r\n\r\n", "Content-Length: +5\r\n\r\n",
		"Trailer: content-length\r\n\r\n", "Trailer: a b\r\n\r\n",
	} {
		h, err := ParseFields(fields)
		if lengths := h["Content-Length"]; lengths != nil {
			_, err = ParseLengths(lengths)
		} else if err == nil {
			_, err = DeclaredTrailer(h)
		}
		if !errors.Is(err, ErrMalformed) {
			t.Errorf("%q: %v", fields, err)
		}
	}
}
