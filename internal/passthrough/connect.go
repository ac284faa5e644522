package passthrough

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"
)

const (
	// maxHead bounds a CONNECT with its header fields.
	maxHead = 8 << 10
	// maxTarget is the length of the longest host name with a port.
	maxTarget = 260
	// headTimeout bounds the arrival of the whole head, and each write before the join.
	headTimeout = 10 * time.Second
	// lingerTimeout is how long a refused client gets to read the answer.
	lingerTimeout = time.Second

	established = "HTTP/1.1 200 Connection established\r\n\r\n"
)

// readConnect reads a CONNECT, and returns its canonical target and the bytes that came after it.
// Header fields mean nothing here, and are not kept: they may hold a password.
func readConnect(c net.Conn) (target string, early []byte, refused *refusal) {
	_ = c.SetReadDeadline(time.Now().Add(headTimeout)) // fails for a closed connection, as does the read
	limited := &io.LimitedReader{R: c, N: maxHead}
	r := bufio.NewReader(limited)
	for {
		line, err := r.ReadString('\n')
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return target, nil, headLate
		case err != nil && limited.N == 0:
			return target, nil, headTooLarge
		case err != nil && limited.N == maxHead:
			return target, nil, left
		case err != nil:
			return target, nil, malformed
		case target == "":
			if target, refused = targetOf(line); refused != nil {
				return "", nil, refused
			}
		case line == "\r\n" || line == "\n":
			_ = c.SetReadDeadline(time.Time{})
			early = make([]byte, r.Buffered())
			_, _ = r.Read(early) // from the buffer
			return target, early, nil
		}
	}
}

func targetOf(requestLine string) (string, *refusal) {
	words := strings.Fields(requestLine)
	switch {
	case len(words) != 3 || words[2] != "HTTP/1.1" && words[2] != "HTTP/1.0":
		return "", malformed
	case words[0] != http.MethodConnect:
		return "", notConnect
	case len(words[1]) > maxTarget || strings.ContainsFunc(words[1], foreignToHosts) || canonical(words[1]) == "":
		return "", malformed
	}
	return canonical(words[1]), nil
}

// foreignToHosts also keeps a target from steering the terminal that shows the log.
func foreignToHosts(r rune) bool { return r < '!' || r > '~' || r == '@' || r == '/' }

// writeSoon writes with a deadline, and reports whether that worked.
func writeSoon(c net.Conn, b []byte) bool {
	if len(b) == 0 {
		return true
	}
	_ = c.SetWriteDeadline(time.Now().Add(headTimeout)) // fails for a closed connection, as does the write
	_, err := c.Write(b)
	return err == nil && c.SetWriteDeadline(time.Time{}) == nil
}

// answer refuses a CONNECT. The explanation is also the reason phrase, which is all that Go's
// clients show.
func answer(c net.Conn, r *refusal) {
	allow := ""
	if r.status == http.StatusMethodNotAllowed {
		allow = "Allow: CONNECT\r\n"
	}
	text := "kuberelay: " + r.text
	writeSoon(c, fmt.Appendf(nil, "HTTP/1.1 %d %s\r\n%sContent-Type: text/plain\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s\n",
		r.status, text, allow, len(text)+1, text))
	// Closing with unread bytes sends a reset, which may overtake the answer.
	if half, ok := c.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = c.SetReadDeadline(time.Now().Add(lingerTimeout))
		_, _ = io.CopyN(io.Discard, c, 8*maxHead)
	}
}
