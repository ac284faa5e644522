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
	// maxHeaderBytes bounds a CONNECT with its header fields.
	maxHeaderBytes = 8 << 10
	// maxTarget is the length of the longest host name with a port.
	maxTarget = 260
	// headerTimeout bounds the reading of the request headers, and each write before the tunnel is established.
	headerTimeout = 10 * time.Second
	// lingerTimeout is how long a refused client gets to read the response.
	lingerTimeout = time.Second

	established = "HTTP/1.1 200 Connection established\r\n\r\n"
)

// readConnect reads a CONNECT, and returns its canonical target and the bytes that came after it.
// Header fields mean nothing here, and are not kept: they may hold a password.
func readConnect(c net.Conn) (target string, early []byte, refused *refusal) {
	_ = c.SetReadDeadline(time.Now().Add(headerTimeout)) // fails for a closed connection, as does the read
	limited := &io.LimitedReader{R: c, N: maxHeaderBytes}
	r := bufio.NewReader(limited)
	for {
		line, err := r.ReadString('\n')
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return target, nil, headersLate
		case err != nil && limited.N == 0:
			return target, nil, headersTooLarge
		case err != nil && limited.N == maxHeaderBytes:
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
	isHTTP1 := len(words) == 3 && (words[2] == "HTTP/1.1" || words[2] == "HTTP/1.0")
	switch {
	case !isHTTP1:
		return "", malformed
	case words[0] != http.MethodConnect:
		return "", notConnect
	case len(words[1]) > maxTarget || strings.ContainsFunc(words[1], invalidInHost) || canonical(words[1]) == "":
		return "", malformed
	}
	return canonical(words[1]), nil
}

// invalidInHost matches characters that no host name has, which keeps terminal escapes out of the log.
func invalidInHost(r rune) bool { return r < '!' || r > '~' || r == '@' || r == '/' }

// writeWithTimeout writes with a deadline, and reports whether that worked.
func writeWithTimeout(c net.Conn, b []byte) bool {
	if len(b) == 0 {
		return true
	}
	_ = c.SetWriteDeadline(time.Now().Add(headerTimeout)) // fails for a closed connection, as does the write
	_, err := c.Write(b)
	return err == nil && c.SetWriteDeadline(time.Time{}) == nil
}

// writeRefusal refuses a CONNECT. The explanation is also the reason phrase, which is all that Go's clients show.
func writeRefusal(c net.Conn, r *refusal) {
	allow := ""
	if r.status == http.StatusMethodNotAllowed {
		allow = "Allow: CONNECT\r\n"
	}
	text := "kuberelay: " + r.text
	writeWithTimeout(c, fmt.Appendf(nil, "HTTP/1.1 %d %s\r\n%sContent-Type: text/plain\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s\n",
		r.status, text, allow, len(text)+1, text))
	// Closing with unread bytes sends a reset, which may overtake the response.
	if half, ok := c.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = c.SetReadDeadline(time.Now().Add(lingerTimeout))
		_, _ = io.CopyN(io.Discard, c, 8*maxHeaderBytes)
	}
}
