package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// A way is what an API server does with one request. answer reports whether the
// connection goes on.
type way struct {
	name   string
	early  int // the status that it answers before it has read the body; 0: it reads first
	answer func(x *exchange) (keep bool)
}

// The ways in which the requests of innocent clients are answered, too.
var (
	inOrder = &way{name: "answer in order", answer: func(x *exchange) bool { return x.take() && x.reply(200) }}
	hints   = &way{name: "1xx before the answer", answer: interim}
	closing = &way{name: "connection closed between requests", answer: func(x *exchange) bool {
		if x.take() && x.reply(200) {
			time.Sleep(time.Duration(x.rng.IntN(3)) * time.Millisecond)
		}
		return false
	}}
	kind = []*way{inOrder, inOrder, inOrder, inOrder, hints, closing}
)

// ways are for hostile clients' requests. None of them may affect any other
// request.
var ways = []*way{
	inOrder, hints, closing,
	early(403), early(429), early(413),
	{name: "early answer and close", early: 403, answer: func(x *exchange) bool {
		x.reply(403)
		linger(x)
		return false
	}},
	{name: "late answer", answer: func(x *exchange) bool {
		ok := x.take()
		time.Sleep(time.Duration(x.rng.IntN(2000)) * time.Millisecond)
		return ok && x.reply(200)
	}},
	{name: "slow answer", answer: slowly},
	{name: "answer cut off", answer: func(x *exchange) bool {
		if !x.take() {
			return false
		}
		x.carryOut()
		head, body := x.compose(200)
		whole := head + body
		_, _ = io.WriteString(x.conn, whole[:x.rng.IntN(len(whole))])
		if x.rng.IntN(2) == 0 {
			x.socket.reset()
		}
		return false
	}},
	{name: "no answer, reset", answer: func(x *exchange) bool {
		if x.take() {
			x.carryOut()
		}
		x.socket.reset()
		return false
	}},
	{name: "reset before the body", answer: func(x *exchange) bool { x.socket.reset(); return false }},
	{name: "unasked second answer", answer: func(x *exchange) bool {
		if !x.take() || !x.reply(200) {
			return false
		}
		head, body := x.compose(200)
		time.AfterFunc(50*time.Millisecond, func() { _, _ = io.WriteString(x.conn, head+body) })
		return true
	}},
	{name: "garbled answer", answer: garbled},
	{name: "endless answer", answer: func(x *exchange) bool {
		if !x.take() {
			return false
		}
		x.carryOut()
		_, err := fmt.Fprintf(x.conn, "HTTP/1.1 200 OK\r\nAudit-Id: %s\r\nTransfer-Encoding: chunked\r\n\r\n", x.header.Get("Audit-Id"))
		junk := fmt.Sprintf("%x\r\n%s\r\n", 8000, strings.Repeat("endless.", 1000))
		for end := time.Now().Add(3 * time.Second); err == nil && time.Now().Before(end); {
			_, err = io.WriteString(x.conn, junk)
		}
		return false
	}},
	{name: "shutting down", answer: func(x *exchange) bool {
		if x.take() {
			const text = "apiserver is shutting down"
			_, _ = fmt.Fprintf(x.conn, "HTTP/1.1 503 Service Unavailable\r\nAudit-Id: %s\r\nRetry-After: 1\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s",
				x.header.Get("Audit-Id"), len(text), text)
		}
		return false
	}},
}

// early answers like a net/http server whose handler does not read: then it reads on,
// up to 256 KiB, and closes where more is left.
func early(code int) *way {
	return &way{name: fmt.Sprintf("early %d", code), early: code, answer: func(x *exchange) bool {
		if !x.reply(code) {
			return false
		}
		n, err := io.Copy(io.Discard, io.LimitReader(x.body, 256<<10))
		if err != nil {
			x.server.unreadable(err, x.entry)
			return false
		}
		if n == 256<<10 {
			linger(x)
			return false
		}
		return true
	}}
}

// linger lets the other side read the answer before the connection closes.
func linger(x *exchange) {
	if tcp, ok := x.socket.Conn.(interface{ CloseWrite() error }); ok {
		_ = tcp.CloseWrite() // it may be closed
	}
	_ = x.conn.SetReadDeadline(time.Now().Add(500 * time.Millisecond))
	_, _ = io.Copy(io.Discard, x.socket.Conn)
}

// echo is the description of a request in its answer.
type echo struct {
	ID, Method, Who, Audit string
	Length                 int64
	Pad                    string
}

// echo returns the body of an answer.
func (x *exchange) echo() []byte {
	said, _ := json.Marshal(echo{x.entry.id, x.method, x.who, x.header.Get("Audit-Id"), x.entry.length, x.pad()})
	return said
}

// compose makes an answer, with a length or chunked.
func (x *exchange) compose(code int) (head, body string) {
	said := x.echo()
	head = fmt.Sprintf("HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nAudit-Id: %s\r\n", code, http.StatusText(code), x.header.Get("Audit-Id"))
	if x.rng.IntN(3) > 0 {
		return fmt.Sprintf("%sContent-Length: %d\r\n\r\n", head, len(said)), string(said)
	}
	var b strings.Builder
	for text := string(said); text != ""; {
		n := min(len(text), 1+x.rng.IntN(20000))
		fmt.Fprintf(&b, "%x\r\n%s\r\n", n, text[:n])
		text = text[n:]
	}
	b.WriteString("0\r\n\r\n")
	return head + "Transfer-Encoding: chunked\r\n\r\n", b.String()
}

// pad makes some answers large. It is of the request's own bytes.
func (x *exchange) pad() string {
	size := x.rng.IntN(300)
	if x.rng.IntN(10) == 0 {
		size = x.rng.IntN(200 << 10)
	}
	return strings.Repeat(x.entry.id+" ", size/len(x.entry.id)+1)
}

// reply answers, in one piece or two. One that succeeds has been carried out.
func (x *exchange) reply(code int) bool {
	if code == 200 {
		x.carryOut()
	}
	head, body := x.compose(code)
	if x.rng.IntN(4) == 0 {
		if _, err := io.WriteString(x.conn, head); err != nil {
			return false
		}
		head = ""
	}
	_, err := io.WriteString(x.conn, head+body)
	return err == nil
}

func interim(x *exchange) bool {
	for range 1 + x.rng.IntN(3) {
		lines := []string{"100 Continue\r\n", "102 Processing\r\n", "103 Early Hints\r\nLink: </a>; rel=preload\r\n"}
		if _, err := io.WriteString(x.conn, "HTTP/1.1 "+lines[x.rng.IntN(len(lines))]+"\r\n"); err != nil {
			return false
		}
	}
	return x.take() && x.reply(200)
}

func slowly(x *exchange) bool {
	if !x.take() {
		return false
	}
	x.carryOut()
	head, body := x.compose(200)
	for text := head + body; text != ""; {
		n := min(len(text), 1+x.rng.IntN(1+len(head+body)/8))
		if _, err := io.WriteString(x.conn, text[:n]); err != nil {
			return false
		}
		text = text[n:]
		time.Sleep(time.Duration(x.rng.IntN(100)) * time.Millisecond)
	}
	return true
}

// nonsense are invalid answers.
var nonsense = []string{
	"HTTP/1.1 2x0 OK\r\nContent-Length: 2\r\n\r\n{}",
	"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\n{}",
	"HTTP/1.1 200 OK\r\nContent-Length: -2\r\n\r\n{}",
	"HTTP/1.1 200 OK\r\nContent Length: 2\r\n\r\n{}",
	"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n{}\r\n0\r\n\r\n",
	"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}{}\r\n0\r\n\r\n",
	"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nffffffffffffffffff\r\n",
	"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n",
	"\x16\x03\x01\x00\x00\r\n\r\n", "\r\n\r\n\r\n", "{}",
}

// garbled answers with nonsense. On a connection whose framing is lost nothing may
// follow.
func garbled(x *exchange) bool {
	if !x.take() {
		return false
	}
	x.carryOut()
	text := nonsense[x.rng.IntN(len(nonsense))]
	if _, err := io.WriteString(x.conn, text); err != nil {
		return false
	}
	_ = x.conn.SetReadDeadline(time.Now().Add(3 * time.Second))
	if next, err := readMessage(x.rd); err == nil {
		x.server.storm.find("a connection was used again after an answer that cannot be read", "%s %.200s after %q to %v", next.method, next.target, text, x.entry)
	}
	return false
}
