package h1server_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// The client sends all of its body before it reads, as most do, and the handler leaves a
// goroutine behind that reads it.
func TestAnEarlyAnswerReachesItsClient(t *testing.T) {
	eachKind(t, func(t *testing.T, kind string) {
		read := make(chan string, 1)
		f := newFront(t, kind, func(w http.ResponseWriter, r *http.Request) {
			body := r.Body
			go func() {
				all, _ := io.ReadAll(body)
				read <- string(all)
			}()
			w.WriteHeader(http.StatusForbidden)
		})
		for _, c := range []struct {
			size          int
			chunked, last bool
		}{{size: 10}, {size: 200_000}, {size: 8_000_000, last: true}, {size: 200_000, chunked: true, last: true}} {
			framing, body := fmt.Sprint("Content-Length: ", c.size), strings.Repeat("a", c.size)
			if c.chunked {
				framing, body = "Transfer-Encoding: chunked", fmt.Sprintf("%x|%s|0||", c.size, body)
			}
			client := f.dial("POST / HTTP/1.1|Host: x|" + framing + "||")
			_, _ = client.in.Peek(1) // the answer is early
			client.send(body + simple)
			if last := client.expect(403, "").Close; last != c.last {
				t.Fatalf("%+v: the answer is the last: %t", c, last)
			}
			got := wait(t, read, "the reader's end")
			if !c.last {
				client.expect(403, "")
				got += wait(t, read, "the next reader's end")
			} else if rest := client.rest(); rest != "" {
				t.Errorf("%+v: after the last answer: %q", c, rest)
			}
			if other := strings.Trim(got, "a"); other != "" {
				t.Errorf("%+v: read as part of the body: %q", c, other)
			}
		}
	})
}

func TestContinueIsSentWhenTheBodyIsRead(t *testing.T) {
	f := newFront(t, plain, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/refused":
			r.Body.Close()
			w.WriteHeader(http.StatusForbidden)
		case "/hints":
			w.WriteHeader(http.StatusEarlyHints)
		case "/asked":
			w.WriteHeader(http.StatusContinue)
		}
		body, _ := io.ReadAll(r.Body)
		w.Write(body)
	})
	const fields = " HTTP/1.1|Host: x|Expect: 100-continue|Content-Length: 2||"
	c := f.dial("")
	for path, codes := range map[string][]int{"/": {100}, "/hints": {103, 100}, "/asked": {100}} {
		c.send("PUT " + path + fields)
		for _, code := range codes {
			c.head(code)
		}
		c.send("ok")
		c.expect(200, "ok")
	}
	if c.send("PUT /refused" + fields); !c.expect(403, "").Close {
		t.Error("the connection goes on, although nobody knows whether the body follows")
	}
}

// What a client has sent before it closed its side is read, and judged by itself.
func TestABodyEndsWithItsConnection(t *testing.T) {
	eachKind(t, func(t *testing.T, kind string) {
		f := newFront(t, kind, func(w http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(r.Body)
			fmt.Fprintf(w, "%s %v", body, err)
		})
		for text, want := range map[string]string{
			"Content-Length: 4||half":             "half <nil>",
			"Content-Length: 8||half":             "half unexpected EOF",
			"Transfer-Encoding: chunked||4|half|": "half unexpected EOF",
			"Transfer-Encoding: chunked||secret|": " malformed chunked encoding",
		} {
			c := f.dial("PUT / HTTP/1.1|Host: x|" + text)
			_ = c.Conn.(halfCloser).CloseWrite()
			c.expect(200, want)
		}
	})
}
