package h1server_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1server"
)

// script is a connection on which a client has sent everything, in pieces of one size.
type script struct {
	in    *bytes.Reader
	piece int
	out   bytes.Buffer
	close func()
}

func (s *script) Read(p []byte) (int, error)     { return s.in.Read(p[:min(len(p), s.piece)]) }
func (s *script) Write(p []byte) (int, error)    { return s.out.Write(p) }
func (s *script) Close() error                   { s.close(); return nil }
func (*script) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (*script) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (*script) SetDeadline(time.Time) error      { return nil }
func (*script) SetReadDeadline(time.Time) error  { return nil }
func (*script) SetWriteDeadline(time.Time) error { return nil }

// once is a listener with one connection.
type once struct{ conn net.Conn }

func (l *once) Accept() (c net.Conn, err error) {
	if c, l.conn = l.conn, nil; c == nil {
		err = net.ErrClosed
	}
	return c, err
}
func (*once) Close() error   { return nil }
func (*once) Addr() net.Addr { return &net.TCPAddr{} }

type serveFunc func(net.Listener, http.Handler) error

func ours(l net.Listener, h http.Handler) error {
	return (&h1server.Server{Handler: h, MaxHeaderBytes: 32 << 10, HeadTimeout: time.Hour, IdleTimeout: time.Hour}).Serve(l)
}

func theirs(l net.Listener, h http.Handler) error {
	return (&http.Server{Handler: h, DisableGeneralOptionsHandler: true, ErrorLog: discardLog}).Serve(l)
}

// play returns what a server answers to a stream. The clock is virtual, so that nothing
// depends on how long the server takes.
func play(t *testing.T, serve serveFunc, stream string, piece int, h http.HandlerFunc) (answers string) {
	synctest.Test(t, func(*testing.T) {
		closed := make(chan struct{})
		s := &script{in: bytes.NewReader([]byte(stream)), piece: piece, close: sync.OnceFunc(func() { close(closed) })}
		_ = serve(&once{s}, h)
		<-closed
		answers = s.out.String()
	})
	return answers
}

// seen returns all that a handler sees of the requests whose bodies are whole.
func seen(t *testing.T, serve serveFunc, stream string, piece int) (requests []string, answers string) {
	answers = play(t, serve, stream, piece, func(w http.ResponseWriter, r *http.Request) {
		trailer := r.Trailer.Clone()
		body, err := io.ReadAll(r.Body)
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		for name := range trailer {
			trailer[name] = r.Trailer[name]
		}
		requests = append(requests, fmt.Sprintf("%s %q %q %q %s %d.%d host %q %q close %t length %d %q %q %q",
			r.Method, r.RequestURI, r.URL, r.URL.Path, r.Proto, r.ProtoMajor, r.ProtoMinor, r.Host, r.Header, r.Close, r.ContentLength, r.TransferEncoding, body, trailer))
	})
	return requests, answers
}

var messages = []struct {
	name, text string // each line of the text ends in CRLF, but where it says \n
	refused    int    // with this code
}{
	{name: "no body", text: "GET /a HTTP/1.1|Host: x||"},
	{name: "a length", text: "POST /a HTTP/1.1|Host: x|Content-Length: 12||GET /b HTTP/"},
	{name: "a length of zero", text: "POST /a HTTP/1.1|Host: x|content-length:0||"},
	{name: "two equal lengths", text: "POST /a HTTP/1.1|Host: x|Content-Length: 3|Content-Length: 3||abc"},
	{name: "chunks", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: Chunked||5;x=y|a\nb\rc|A |0123456789|0||"},
	{name: "chunks with a trailer", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||1|a|0|X: y||"},

	{name: "a length and then chunks", text: "POST /a HTTP/1.1|Host: x|Content-Length: 3|Transfer-Encoding: chunked||0||", refused: 400},
	{name: "chunks and then a length", text: "POST /a HTTP/1.1|Host: x|transfer-encoding: chunked|X: y|content-length: 3||0||", refused: 400},
	{name: "chunks in HTTP/1.0", text: "POST /a HTTP/1.0|Connection: keep-alive|Transfer-Encoding: chunked||0||", refused: 400},
	{name: "a bare LF after the request line", text: "GET /a HTTP/1.1\nHost: x||", refused: 400},
	{name: "a bare LF after a field", text: "GET /a HTTP/1.1|Host: x|X: y\nTransfer-Encoding: chunked||0||", refused: 400},
	{name: "a bare LF at the head's end", text: "GET /a HTTP/1.1|Host: x|\n", refused: 400},
	{name: "nothing but bare LFs", text: "GET /a HTTP/1.1\nHost: x\n\n", refused: 400},
	{name: "a folded line", text: "POST /a HTTP/1.1|Host: x|X: y| z||", refused: 400},
	{name: "a folded coding", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding:| chunked||0||", refused: 400},
	{name: "a list of lengths", text: "POST /a HTTP/1.1|Host: x|Content-Length: 3, 3||abc", refused: 400},
	{name: "a signed length", text: "POST /a HTTP/1.1|Host: x|Content-Length: +3||abc", refused: 400},
	{name: "a bare LF after a chunk's size", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||1\na|0||", refused: 400},
	{name: "a chunk that goes on", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||1|aX0||", refused: 400},
	{name: "a chunk's size in words", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||five|hello|0||", refused: 400},
	{name: "a bare LF after a chunk's extension", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||5;x\nhello|0||", refused: 400},
	{name: "a long size with an extension", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||0000000000000005;x|hello|0||", refused: 400},
	{name: "a bare LF after the last chunk's extension", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||1|a|0;x\n|", refused: 400},
	{name: "a bare LF in a trailer", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||0|X: y\nZ: a||", refused: 400},
	{name: "a bare LF after the trailer", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||0|X: y|\n", refused: 400},
	{name: "a bare LF instead of a trailer", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||0|\n", refused: 400},
	{name: "a bare CR in a chunk's extension", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||1;\rx|a|0||", refused: 400},
	{name: "little else than extensions", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked||" + strings.Repeat("1;"+strings.Repeat("x", 900)+"|a|", 20) + "0||", refused: 400},
	{name: "a length in the trailer", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked|Trailer: Content-Length||0||", refused: 400},
	{name: "two lengths", text: "POST /a HTTP/1.1|Host: x|Content-Length: 3|Content-Length: 0||abc", refused: 400},
	{name: "a space before a colon", text: "POST /a HTTP/1.1|Host: x|Content-Length : 3||abc", refused: 400},
	{name: "a bare CR before the request line", text: "\r|GET /a HTTP/1.1|Host: x||", refused: 400},
	{name: "many empty lines", text: "|||", refused: 400},
	{name: "no host", text: "GET /a HTTP/1.1||", refused: 400},
	{name: "two hosts", text: "GET /a HTTP/1.1|Host: x|Host: y||", refused: 400},
	{name: "a bad escape", text: "GET /%zz HTTP/1.1|Host: x||", refused: 400},
	{name: "TLS", text: "\x16\x03\x01", refused: 400},
	{name: "another expectation", text: "GET /a HTTP/1.1|Host: x|Expect: much||", refused: 417},
	{name: "a head that is too long", text: "GET /a HTTP/1.1|Host: x|X: " + strings.Repeat("a", 32<<10) + "||", refused: 431},
	{name: "another coding", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: gzip, chunked||0||", refused: 501},
	{name: "a Kelvin sign", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chun\u212aed||0||", refused: 501},
	{name: "HTTP/2", text: "PRI * HTTP/2.0||SM||", refused: 400},
	{name: "another version", text: "GET /a HTTP/3.0|Host: x||", refused: 505},

	{name: "an empty line after a body", text: "POST /a HTTP/1.1|Host: x|Content-Length: 1||a|"},
	{name: "an announced trailer", text: "POST /a HTTP/1.1|Host: x|Transfer-Encoding: chunked|Trailer: x||0|X: y||"},
	{name: "an absolute target", text: "GET http://y/a%2fb?c HTTP/1.1|Host: x|Pragma: no-cache||"},
	{name: "an authority", text: "CONNECT y:443 HTTP/1.1||"},
	{name: "HTTP/1.0", text: "GET /a HTTP/1.0|Connection: keep-alive||"},
	{name: "a long head", text: "GET /a HTTP/1.1|Host: x|" + strings.Repeat("X: y|", 5000) + "|"},
}

// A request follows each message, and must be read if and only if its beginning is
// unambiguous; the one before it is answered first.
func TestAmbiguousRequestsAreRefused(t *testing.T) {
	statusLines := regexp.MustCompile(`HTTP/1\.\d (\d+)`)
	for _, m := range messages {
		for _, piece := range []int{1, 1 << 20} {
			_, answers := seen(t, ours, wire(simple+m.text+simple), piece)
			got, want := "", "200 200 200 "
			for _, line := range statusLines.FindAllStringSubmatch(answers, -1) {
				got += line[1] + " "
			}
			if m.refused != 0 {
				want = fmt.Sprintf("200 %d ", m.refused)
			}
			if strings.HasPrefix(m.text, "CONNECT ") { // the rest may be data for the tunnel
				want = "200 200 "
			}
			if got != want {
				t.Errorf("%s, in pieces of %d: answers %s, want %s", m.name, piece, got, want)
			}
		}
	}
}

// compare holds the server to net/http's: it may stop earlier, but each request that it
// accepts is the same there, however the bytes arrive.
func compare(t *testing.T, stream string, piece uint8) {
	got, _ := seen(t, ours, stream, 1<<20)
	if slowly, _ := seen(t, ours, stream, int(piece)+1); !slices.Equal(got, slowly) {
		t.Fatalf("%q\nat once:   %s\nin pieces: %s", stream, got, slowly)
	}
	// net/http limits a request to 500 fields. RFC 9110 §5.4 leaves that to each server.
	if len(got) == 0 || strings.Count(stream, "\n")+strings.Count(stream, ",") > 500 {
		return
	}
	want, _ := seen(t, theirs, stream, 1<<20)
	if len(got) > len(want) {
		// net/http skips an empty line only after a POST, RFC 9112 §2.2 before any request.
		if method, _, _ := strings.Cut(got[len(want)], " "); followsEmptyLine(t, stream, method, len(want)) {
			got = got[:len(want)]
		}
	}
	if len(got) > len(want) || !slices.Equal(got, want[:len(got)]) {
		t.Fatalf("%q\nhere:     %s\nnet/http: %s", stream, got, want)
	}
}

// followsEmptyLine reports whether net/http reads n requests before a CRLF that the method
// follows.
func followsEmptyLine(t *testing.T, stream, method string, n int) bool {
	for at := range len(stream) {
		if strings.HasPrefix(stream[at:], "\r\n"+method+" ") {
			if before, _ := seen(t, theirs, stream[:at], 1<<20); len(before) == n {
				return true
			}
		}
	}
	return false
}

func FuzzServer(f *testing.F) {
	for i, m := range messages {
		if len(m.text) < 1000 {
			f.Add(wire(m.text+simple), uint8(i))
		}
	}
	f.Fuzz(compare)
}

// The streams are made of what matters for framing, which a fuzzer finds late.
func TestHandlersSeeTheSameAsWithNetHTTP(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	pick := func(from []string) string { return from[random.IntN(len(from))] }
	ends := []string{"\r\n", "\r\n", "\r\n", "\r\n", "\r\n", "\r\n", "\r\n", "\r\n", "\n", "\r", "\r\r\n", "\r\n ", " \r\n", ""}
	begins := []string{"GET /a HTTP/1.1", "POST /b HTTP/1.1", "POST /c HTTP/1.0", "HEAD /d HTTP/1.1", "", "POST /e HTTP/1.1 "}
	fields := []string{
		"Host: x", "Transfer-Encoding: chunked", "transfer-encoding:\tChunked ", "Transfer-Encoding: identity", "Transfer-Encoding: gzip, chunked",
		"Transfer-Encoding : chunked", "Transfer-Encoding:", "Content-Length: 0", "Content-Length: 5", "Content-Length: 5", "content-length:12 ", "Content-Length: 05",
		"Content-Length: +5", "Content-Length: 5, 5", "Content-Length:", "Content-Length: 18446744073709551621", "Content-Length : 5",
		"Upgrade: websocket", "Upgrade: h2c", "Connection: close", "Trailer: X", "X", ": y", "X: " + strings.Repeat("a", 700), "Expect: 100-continue",
	}
	bodies := []string{"hello", "5", "0", "0;x", "5;x=\"", "05", "5 ", " 5", "c", "C", "hello world!", "0x5", "-1", "", "X: y", "00000000000000005", "fffffffffffffffff", "GET /f HTTP/1.1"}
	ends = append(ends, slices.Repeat(ends[:1], 50)...)
	for range 5000 {
		var stream strings.Builder
		lines := func(n int, from ...string) {
			for range n {
				stream.WriteString(pick(from) + pick(ends))
			}
		}
		for range 3 {
			lines(1, begins...)
			lines(1, "Host: x")
			lines(random.IntN(3), fields...)
			lines(1, "")
			lines(random.IntN(2)*random.IntN(5), bodies...)
		}
		compare(t, stream.String(), uint8(random.IntN(20)))
	}
}

func TestClientsGetTheSameBytesAsFromNetHTTP(t *testing.T) {
	type step = func(http.ResponseWriter)
	set := func(name string, values ...string) step {
		return func(w http.ResponseWriter) { w.Header()[name] = values }
	}
	status := func(code int) step { return func(w http.ResponseWriter) { w.WriteHeader(code) } }
	write := func(n int) step { return func(w http.ResponseWriter) { w.Write(bytes.Repeat([]byte("a"), n)) } }
	flush := func(w http.ResponseWriter) { _ = http.NewResponseController(w).Flush() }
	for name, steps := range map[string][]step{
		"nothing":                     {},
		"a short body":                {status(403), write(5), write(5)},
		"a long body":                 {write(100_000)},
		"a stream":                    {write(3), flush, write(4), flush, write(50_000)},
		"a length":                    {set("Content-Length", "100005"), write(5), write(50_000), write(50_000)},
		"less than the length":        {set("Content-Length", "9"), write(5)},
		"no content":                  {set("Content-Length", "5"), status(204), write(5)},
		"not modified":                {status(304)},
		"an unknown status":           {status(599), status(200)},
		"hints":                       {set("Link", "a", "b"), status(103), write(1)},
		"a date":                      {set("Date", "today")},
		"a field after the head":      {status(200), set("Late", "1")},
		"line breaks":                 {set("A", " b\r\nC: d "), set("E\r\nF", "g")},
		"trailers":                    {set("Trailer", "A, b"), write(1), set("A", "1"), set("B", "2"), set("C", "3")},
		"a trailer without a warning": {flush, set(http.TrailerPrefix+"A", "1")},
		"the last answer":             {set("Connection", "close"), write(1)},
	} {
		h := func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/plain")
			for _, step := range steps {
				step(w)
			}
		}
		for _, request := range []string{simple, "HEAD / HTTP/1.1|Host: x||", "GET / HTTP/1.1|Host: x|Connection: close||", "GET / HTTP/1.0||", "GET / HTTP/1.0|Connection: keep-alive||"} {
			stream := wire(request + request)
			if got, want := play(t, ours, stream, 1<<20, h), play(t, theirs, stream, 1<<20, h); got != want {
				t.Errorf("%s, %s\nhere:     %.400q\nnet/http: %.400q", name, request, got, want)
			}
		}
	}
}

func TestNoMoreThanTheLengthIsSent(t *testing.T) {
	answers := play(t, ours, wire(simple), 1<<20, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "1")
		w.Header().Set("Transfer-Encoding", "chunked")
		if _, err := io.WriteString(w, "aHTTP/1.1 200 OK"); err != http.ErrContentLength {
			t.Errorf("Write: %v", err)
		}
	})
	if !strings.HasSuffix(answers, "GMT\r\n\r\n") || strings.Contains(answers, "chunked") {
		t.Errorf("answers %q", answers)
	}
}
