package h1server

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
)

// parseRequest parses a complete header block into r, whose header map, if it has one, must be empty. An
// error is a [refusal].
//
// It is stricter than net/http's server, to prevent request smuggling. Whatever it accepts, net/http parses
// in the same way.
func parseRequest(ctx context.Context, r *http.Request, head []byte) error {
	*r = *(&http.Request{Header: r.Header, Body: http.NoBody}).WithContext(ctx)
	line, fields := h1wire.CutLine(string(head))
	if err := parseRequestLine(r, line); err != nil {
		return err
	}
	h, err := h1wire.ParseFieldsInto(r.Header, fields)
	if err != nil {
		return badRequest("malformed header line")
	}
	r.Header = h
	if err := parseHost(r); err != nil {
		return err
	}
	if pragma := h["Pragma"]; len(pragma) > 0 && pragma[0] == "no-cache" && h["Cache-Control"] == nil {
		h["Cache-Control"] = []string{"no-cache"} // RFC 7234 §5.4, as kubectl proxy does
	}
	connection := h["Connection"]
	r.Close = httpguts.HeaderValuesContainsToken(connection, "close")
	if !r.Close && r.ProtoMinor == 0 {
		r.Close = !httpguts.HeaderValuesContainsToken(connection, "keep-alive")
	}
	if err := parseRequestFraming(r); err != nil {
		return err
	}
	if expect := h["Expect"]; len(expect) > 0 && expect[0] != "" && !expectsContinue(h) {
		return refusal{http.StatusExpectationFailed, "only 100-continue can be expected"}
	}
	return nil
}

func expectsContinue(h http.Header) bool {
	expect := h["Expect"]
	return len(expect) > 0 && httpguts.HeaderValuesContainsToken(expect[:1], "100-continue")
}

// parseRequestLine follows RFC 9112 §3.
func parseRequestLine(r *http.Request, line string) (err error) {
	var ok bool
	r.Method, line, _ = strings.Cut(line, " ")
	r.RequestURI, r.Proto, _ = strings.Cut(line, " ")
	if r.ProtoMajor, r.ProtoMinor, ok = http.ParseHTTPVersion(r.Proto); !ok || !h1wire.IsToken(r.Method) {
		return errRequestLine
	}
	if r.Method != http.MethodConnect || strings.HasPrefix(r.RequestURI, "/") {
		r.URL, err = url.ParseRequestURI(r.RequestURI)
	} else if r.URL, err = url.ParseRequestURI("http://" + r.RequestURI); err == nil {
		r.URL.Scheme = ""
	}
	switch {
	case err != nil:
		return badRequest("malformed request target")
	case r.ProtoMajor == 2 && r.Method == "PRI":
		return badRequest("HTTP/2 has to be negotiated with TLS")
	case r.ProtoMajor != 1:
		return refusal{http.StatusHTTPVersionNotSupported, "unsupported protocol version"}
	}
	return nil
}

// parseHost moves the Host field into the request. The host of an absolute target takes precedence (RFC 9112
// §3.2.2).
func parseHost(r *http.Request) error {
	hosts := r.Header["Host"]
	delete(r.Header, "Host")
	r.Host = r.URL.Host
	switch {
	case len(hosts) == 0 && r.ProtoMinor > 0 && r.Method != http.MethodConnect:
		return badRequest("missing required Host header")
	case len(hosts) == 0:
		return nil // HTTP/1.0 and CONNECT need no Host header
	case len(hosts) > 1:
		return badRequest("more than one Host header")
	case !httpguts.ValidHostHeader(hosts[0]):
		return badRequest("malformed Host header")
	case r.Host == "":
		r.Host = hosts[0]
	}
	return nil
}
