package h1server_test

import (
	"net/http"
	"runtime"
	"testing"
	"unsafe"
	"weak"
)

// Parsed, a head can take many times its size, and anyone can make a connection linger.
func TestALingeringConnectionDoesNotKeepItsRequest(t *testing.T) {
	heads := make(chan weak.Pointer[byte], 1)
	f := newFront(t, plain, func(w http.ResponseWriter, r *http.Request) {
		heads <- weak.Make(unsafe.StringData(r.Host)) // all its strings are parts of one
		w.Header().Set("Echo", r.Host)
		w.WriteHeader(http.StatusUnauthorized)
	})
	client := f.dial("POST / HTTP/1.1|Host: x|Transfer-Encoding: chunked|Trailer: Sum||")
	client.expect(401, "")
	client.rest()
	if runtime.GC(); (<-heads).Value() != nil {
		t.Error("the head is still in memory")
	}
}
