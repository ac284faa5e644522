package h1server_test

import (
	"io"
	"net/http"
	"testing"
)

func TestAnAbortedResponseDoesNotEndCleanlyInHTTP10(t *testing.T) {
	for _, kind := range []string{plain, secure} {
		for cause, abort := range map[string]func(*front){
			"a panic":            func(*front) { panic(http.ErrAbortHandler) },
			"the server's close": func(f *front) { f.Close() },
		} {
			begun := make(chan *front, 1)
			f := newFront(t, kind, func(w http.ResponseWriter, _ *http.Request) {
				_ = http.NewResponseController(w).Flush()
				abort(<-begun)
			})
			c := f.connect()
			_, _ = io.WriteString(c, "GET / HTTP/1.0\r\n\r\n")
			_, err := c.Read(make([]byte, 1))
			begun <- f
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadAll(c); err == nil {
				t.Errorf("%s, %s: the response ends cleanly", kind, cause)
			}
			c.Close()
		}
	}
}
