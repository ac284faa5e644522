package h2client

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// interimCost is what an interim response counts for besides its fields, so that a
// request gets at most 256.
const interimCost = maxHeaderBytes / 256

// interim is a 1xx response.
type interim struct {
	code   int
	header http.Header
}

// Response waits for the final response's header, and passes interim ones on. After
// [os.ErrDeadlineExceeded] the stream is still open, and Response may be called again. After any error,
// the caller has to close the stream.
func (b *Body) Response(timeout time.Duration, onInterim func(int, http.Header)) (*http.Response, error) {
	for {
		interims, resp, err := b.awaitHeader(timeout)
		for _, i := range interims {
			if onInterim != nil {
				onInterim(i.code, i.header)
			}
		}
		switch {
		case resp != nil:
			if resp.StatusCode >= http.StatusInternalServerError {
				b.replaceIfSlow()
			}
			return resp, nil
		case err != nil:
			return nil, err
		}
	}
}

// awaitHeader waits for an interim or final header. A positive timeout counts from when a part of the
// request was last sent.
func (b *Body) awaitHeader(timeout time.Duration) ([]interim, *http.Response, error) {
	b.c.mu.Lock()
	defer b.c.unlock()
	for b.interims == nil && b.resp == nil && b.err == nil {
		if timeout > 0 {
			due := b.upload.lastSent.Add(timeout)
			if time.Until(due) <= 0 {
				return nil, nil, os.ErrDeadlineExceeded
			}
			b.headerDue = due
			b.c.headerAlarm.setBy(due)
		}
		b.changed.Wait()
		b.headerDue = time.Time{}
	}
	interims := b.interims
	b.interims = nil
	return interims, b.resp, b.err
}

var headerTimeoutGuard = guard.At("HTTP/2 response's timeout")

// wakeLateRequests wakes the callers of awaitHeader whose time is over. The connection's mutex is held, as it is in
// the rest of this file.
func (c *conn) wakeLateRequests(now time.Time) {
	for _, b := range c.streams {
		switch {
		case b.headerDue.IsZero():
		case b.headerDue.After(now):
			c.headerAlarm.setBy(b.headerDue)
		default:
			b.changed.Broadcast()
		}
	}
}

// receive handles a frame of the stream.
func (b *Body) receive(frame http2.Frame) {
	var (
		err  error
		last bool
	)
	switch f := frame.(type) {
	case *http2.DataFrame:
		last = f.StreamEnded()
		err = b.data(f)
	case *http2.MetaHeadersFrame:
		last = f.StreamEnded()
		err = b.fields(f)
	case *http2.WindowUpdateFrame:
		b.upload.window = grow(b.upload.window, int64(f.Increment))
	case *http2.RSTStreamFrame:
		if f.ErrCode == http2.ErrCodeRefusedStream {
			b.end(ErrRefused)
		} else {
			b.end(fmt.Errorf("the server reset the HTTP/2 stream: %v", f.ErrCode))
		}
	}
	if err == nil && last && len(b.upload.unsent) > 0 { // the server has responded without the rest of the body
		_ = b.c.framer.WriteRSTStream(b.id, http2.ErrCodeCancel)
	}
	switch {
	case err != nil:
		b.reset(http2.ErrCodeProtocol, err)
	case last && (b.resp == nil || b.left > 0):
		b.end(io.ErrUnexpectedEOF)
	case last:
		b.end(io.EOF)
	}
}

func (b *Body) data(f *http2.DataFrame) error {
	p := f.Data()
	switch {
	case b.resp == nil:
		return violation("data before the response's header")
	case b.left >= 0 && int64(len(p)) > b.left:
		return violation("more data than Content-Length says")
	case b.left >= 0:
		b.left -= int64(len(p))
	}
	if err := b.arrive(p, int(f.Length)); err != nil {
		return err
	}
	if len(p) > 0 {
		b.noteData(len(p))
		b.notify()
	}
	return nil
}

// fields handles a header block: a 1xx response, the final response's headers, or its trailers.
func (b *Body) fields(f *http2.MetaHeadersFrame) error {
	regular := f.RegularFields()
	header := make(http.Header, len(regular))
	values := make([]string, len(regular))
	for i, field := range regular {
		b.headerBytes += field.Size()
		if name := http.CanonicalHeaderKey(field.Name); header[name] == nil {
			values[i] = field.Value
			header[name] = values[i : i+1 : i+1]
		} else {
			header[name] = append(header[name], field.Value)
		}
	}
	if f.Truncated || b.headerBytes > maxHeaderBytes {
		return violation("the response's header is too long")
	}
	status := f.PseudoValue("status")
	if b.resp != nil {
		if !f.StreamEnded() || len(f.PseudoFields()) > 0 {
			return violation("a second header that is not a trailer")
		}
		b.trailer = header
		return nil
	}
	defer b.changed.Broadcast()
	switch code, err := strconv.Atoi(status); {
	case err != nil, len(status) != 3, code < http.StatusContinue, code == http.StatusSwitchingProtocols:
		return violation("invalid status")
	case code < http.StatusOK:
		b.headerBytes += interimCost
		b.interims = append(b.interims, interim{code, header})
		return nil
	default:
		return b.final(code, header, f.StreamEnded())
	}
}

// final handles the final response's headers. empty is true if there is no body.
func (b *Body) final(code int, header http.Header, empty bool) error {
	if len(b.c.uploads) == 0 {
		b.c.lastResponded = b.id
	}
	b.left = -1
	if empty {
		b.left = 0
	}
	if lengths := header["Content-Length"]; lengths != nil {
		length, err := strconv.ParseUint(lengths[0], 10, 63)
		if err != nil || len(lengths) > 1 {
			return violation("invalid Content-Length")
		}
		b.left = int64(length)
	}
	if code == http.StatusNoContent || code == http.StatusNotModified {
		b.left = 0
	}
	b.resp = &http.Response{
		StatusCode: code, Status: strconv.Itoa(code) + " " + http.StatusText(code),
		Proto: "HTTP/2.0", ProtoMajor: 2, Header: header, ContentLength: b.left, Body: b,
	}
	if b.head {
		b.left = 0
	}
	for _, names := range header["Trailer"] {
		for name := range strings.SplitSeq(names, ",") {
			setTrailer(b.resp, http.CanonicalHeaderKey(strings.TrimSpace(name)), nil)
		}
	}
	delete(header, "Trailer")
	return nil
}

// setTrailer sets a field of a response's trailer, if it may be one.
func setTrailer(resp *http.Response, name string, values []string) {
	if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidTrailerHeader(name) {
		return
	}
	if resp.Trailer == nil {
		resp.Trailer = make(http.Header)
	}
	resp.Trailer[name] = values
}
