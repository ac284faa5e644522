package h1server

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
)

// WriteHeader implements [http.ResponseWriter]. A 1xx is sent at once. After a final
// status, calls have no effect. To switch protocols, hijack the connection.
func (w *responseWriter) WriteHeader(code int) {
	if w.code == 0 && w.err == nil {
		w.writeHeaders(code)
	}
}

// writeHeaders writes the same bytes as net/http, and so as kubectl proxy.
func (w *responseWriter) writeHeaders(code int) {
	continuePending := w.body.holdContinue()
	defer w.body.releaseContinue(continuePending && code > http.StatusContinue && code < 200)
	b := w.appendStatusLine(w.buffer(), code)
	dated := false
	var room [16]field
	for _, f := range sortedFields(room[:0], w.header) {
		dated = dated || f.name == "Date"
		if w.noteField(code, f) {
			b = f.appendTo(b)
		}
	}
	if code < 200 {
		b = append(b, h1wire.CRLF...)
		w.out = b
		_ = w.flush() // later writes return the error
		return
	}
	if !dated {
		b = append(time.Now().UTC().AppendFormat(append(b, "Date: "...), http.TimeFormat), h1wire.CRLF...)
	}
	w.code = code
	w.out = b
	w.headersEnd = len(b)
}

func (w *responseWriter) appendStatusLine(b []byte, code int) []byte {
	version := "HTTP/1.1 "
	text := http.StatusText(code)
	if w.http10 {
		version = "HTTP/1.0 "
	}
	if text == "" {
		text = "status code " + strconv.Itoa(code)
	}
	b = strconv.AppendInt(append(b, version...), int64(code), 10)
	return append(append(append(b, ' '), text...), h1wire.CRLF...)
}

// noteField records what a header field says about framing and the connection, and reports
// whether the client gets the field.
func (w *responseWriter) noteField(code int, f field) bool {
	switch f.name {
	case "Transfer-Encoding":
		return false
	case "Content-Type":
		return code != http.StatusNotModified
	case "Content-Length":
		if len(f.values) != 1 || !h1wire.StatusHasBody(code) {
			return false
		}
		if n, err := h1wire.ParseLengths(f.values); err == nil {
			w.length = n
		}
		return w.length >= 0
	case "Connection":
		w.saysClose = code >= 200 && httpguts.HeaderValuesContainsToken(f.values, "close")
		return w.saysClose
	case "Trailer":
		for name := range strings.SplitSeq(strings.Join(f.values, ","), ",") {
			w.trailers = append(w.trailers, http.CanonicalHeaderKey(h1wire.TrimSpace(name)))
		}
	}
	return true
}

// endHeaders adds the headers that say where the body and the connection end, unless they are present. whole is
// true if the entire body was written.
func (w *responseWriter) endHeaders(whole bool) {
	if w.headersEnd == 0 {
		return
	}
	b := make([]byte, 0, 96)
	needsFraming := w.length < 0 && h1wire.StatusHasBody(w.code)
	lengthKnown := whole && (!w.head || w.written > 0)
	if needsFraming && lengthKnown && w.trailers == nil {
		needsFraming = false
		b = append(strconv.AppendInt(append(b, "Content-Length: "...), w.written, 10), h1wire.CRLF...)
	}
	needsFraming = needsFraming && !w.head
	w.chunked = needsFraming && !w.http10
	closeDelimited := needsFraming && w.http10
	if closeDelimited {
		w.c.closeEndsResponse.Store(true)
	}
	w.last = w.last || w.saysClose || closeDelimited || !w.body.discardable() || w.c.server.draining.Load()
	switch {
	case w.last && !w.saysClose && !w.http10:
		b = append(b, "Connection: close\r\n"...)
	case !w.last && w.http10:
		b = append(b, "Connection: keep-alive\r\n"...)
	}
	if w.chunked {
		b = append(b, "Transfer-Encoding: chunked\r\n"...)
	}
	b = append(b, h1wire.CRLF...)
	if held := len(w.out) - w.headersEnd; w.chunked && held > 0 {
		b = appendChunkSize(b, held)
		w.out = append(w.out, h1wire.CRLF...)
	}
	w.out = slices.Insert(w.out, w.headersEnd, b...)
	w.headersEnd = 0
}

// appendTrailer appends the announced trailers, the fields that have [http.TrailerPrefix], and the end of the
// message.
func (w *responseWriter) appendTrailer(b []byte) []byte {
	var room [16]field
	for _, f := range sortedFields(room[:0], w.header) {
		name, marked := strings.CutPrefix(f.name, http.TrailerPrefix)
		if (marked || slices.Contains(w.trailers, name)) && httpguts.ValidTrailerHeader(name) {
			b = field{name, f.values}.appendTo(b)
		}
	}
	return append(b, h1wire.CRLF...)
}

// field is an entry of a header map.
type field struct {
	name   string
	values []string
}

func sortedFields(fields []field, h http.Header) []field {
	for name, values := range h {
		fields = append(fields, field{name, values})
	}
	slices.SortFunc(fields, func(a, b field) int { return strings.Compare(a.name, b.name) })
	return fields
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

// appendTo appends a line for each value. No name or value can inject a further line.
func (f field) appendTo(b []byte) []byte {
	if !h1wire.IsToken(f.name) {
		return b
	}
	for _, v := range f.values {
		if !h1wire.IsFieldValue(v) {
			v = lineBreaks.Replace(v)
		}
		b = append(append(b, f.name...), ": "...)
		b = append(append(b, h1wire.TrimSpace(v)...), "\r\n"...)
	}
	return b
}
