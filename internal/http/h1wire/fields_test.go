package h1wire

import (
	"net/http"
	"testing"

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
