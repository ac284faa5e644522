package httpclient

import (
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
)

// framing says how a response's body ends, RFC 9112 §6.3.
type framing uint8

const (
	noBody     framing = iota
	byLength           // Content-Length
	byChunks           // Transfer-Encoding: chunked
	untilClose         // neither: the end of the connection
)

// parseResponse parses a complete header block, including its empty line, into resp. All strings of the
// result point into one copy of the block.
//
// It accepts less than net/http.ReadResponse: HTTP/1.0 and 1.1 only, no folded fields, no status below 100.
// Whatever it accepts, net/http parses in the same way.
func parseResponse(resp *http.Response, head []byte, method string) (framing, error) {
	s := string(head)
	line, fields := h1wire.CutLine(s)
	if err := parseStatusLine(resp, line); err != nil {
		return 0, err
	}
	var err error
	if resp.Header, err = h1wire.ParseFields(fields); err != nil {
		return 0, err
	}
	resp.Close = connectionCloses(resp)
	return parseFraming(resp, method)
}

func parseStatusLine(resp *http.Response, line string) error {
	const proto = "HTTP/1.x "
	if len(line) < len(proto)+3 || line[:7] != proto[:7] || line[8] != ' ' {
		return h1wire.Malformed("status line", line)
	}
	if line[7] != '0' && line[7] != '1' {
		return h1wire.Malformed("status line", line)
	}
	resp.Proto = line[:8]
	resp.ProtoMajor = 1
	resp.ProtoMinor = int(line[7] - '0')
	resp.Status = line[len(proto):]
	code := 0
	for i := range 3 {
		c := resp.Status[i]
		if c < '0' || c > '9' {
			return h1wire.Malformed("status code", line)
		}
		code = code*10 + int(c-'0')
	}
	codeTooLong := len(resp.Status) > 3 && resp.Status[3] != ' '
	if code < 100 || codeTooLong || !h1wire.IsFieldValue(resp.Status) {
		return h1wire.Malformed("status code", line)
	}
	resp.StatusCode = code
	return nil
}

// parseFraming decides how the body ends and normalises the fields that say
// so, as net/http does.
func parseFraming(resp *http.Response, method string) (framing, error) {
	h := resp.Header
	chunked := false
	if te, ok := h["Transfer-Encoding"]; ok {
		delete(h, "Transfer-Encoding")
		if resp.ProtoMinor > 0 {
			if !h1wire.IsChunked(te) {
				return 0, h1wire.Malformed("Transfer-Encoding", strings.Join(te, ", "))
			}
			chunked = true
			resp.TransferEncoding = te
		}
	}
	length := int64(-1)
	if cl, ok := h["Content-Length"]; ok {
		n, err := h1wire.ParseLengths(cl)
		if err != nil {
			return 0, err
		}
		h1wire.KeepFirstLength(h, cl)
		length = n
	}
	hasBody := method != http.MethodHead && h1wire.StatusHasBody(resp.StatusCode)
	if chunked {
		var err error
		if resp.Trailer, err = h1wire.DeclaredTrailer(h); err != nil {
			return 0, err
		}
		if length >= 0 && hasBody {
			// RFC 9112 §6.3: this may be an attempt at response splitting. The message is taken as chunked,
			// and nothing else is read from this connection.
			delete(h, "Content-Length")
			resp.Close = true
			length = -1
		}
	}
	resp.ContentLength = length
	switch {
	case !hasBody:
		if method != http.MethodHead {
			resp.ContentLength = 0
		}
		return noBody, nil
	case chunked:
		return byChunks, nil
	case length == 0:
		return noBody, nil
	case length > 0:
		return byLength, nil
	}
	resp.Close = true
	return untilClose, nil
}

// connectionCloses reports whether the upstream will not use the connection
// again. "Connection: close" is taken out of the header, as in net/http.
func connectionCloses(resp *http.Response) bool {
	tokens, ok := resp.Header["Connection"]
	if !ok {
		return resp.ProtoMinor == 0
	}
	closes := httpguts.HeaderValuesContainsToken(tokens, "close")
	if resp.ProtoMinor == 0 {
		return closes || !httpguts.HeaderValuesContainsToken(tokens, "keep-alive")
	}
	if closes {
		delete(resp.Header, "Connection")
	}
	return closes
}

// mergeTrailer adds the fields that came after a chunked body.
func mergeTrailer(resp *http.Response, fields http.Header) error {
	for name, values := range fields {
		if !h1wire.MayTrail(name) {
			return h1wire.Malformed("trailer", name)
		}
		if resp.Trailer == nil {
			resp.Trailer = make(http.Header, len(fields))
		}
		resp.Trailer[name] = slices.Clone(values)
	}
	return nil
}
