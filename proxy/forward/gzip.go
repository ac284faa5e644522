package forward

import (
	"bufio"
	"compress/gzip"
	"context"
	"io"
	"iter"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/proxy/share"
)

// limitEncoding restricts a resumable stream's Accept-Encoding to what kuberelay can parse. It keeps
// gzip only for a watch with initial events.
//
// Source: k8s.io/apiserver, pkg/endpoints/handlers/watch.go (WatchListCompression).
func limitEncoding(header http.Header, query string) {
	if strings.Contains(query, "sendInitialEvents=") &&
		httpguts.HeaderValuesContainsToken(header["Accept-Encoding"], "gzip") {
		header["Accept-Encoding"] = onlyGzip
	} else {
		delete(header, "Accept-Encoding")
	}
}

// onlyGzip is a value of Accept-Encoding that all requests share.
var onlyGzip = []string{"gzip"}

// addsGzip reports whether kuberelay asks for a compressed response, and decompresses it. Like kubectl proxy, it
// does so for a client that names no encoding. Only lists are large enough to gain from that. A shared listener
// leaves the choice to its clients, because it would spend its own CPU for all of them.
func (r *Request) addsGzip() bool {
	if r.Target.Verb != "list" || r.HTTP.Method != http.MethodGet || r.Account.Client != nil {
		return false
	}
	if r.HTTP.Header["Accept-Encoding"] != nil || r.HTTP.Header["Range"] != nil {
		return false
	}
	return !r.Cluster.Upstreams.Endpoint().DisableCompression
}

// decompressing is a transport that decompresses watches, because a shared watch counts the bytes of
// events.
type decompressing struct{ share.Transport }

func (d decompressing) Watch(ctx context.Context, r *httpclient.Request) (*http.Response, error) {
	resp, err := d.Transport.Watch(ctx, r)
	if err == nil {
		decompressStream(resp)
	}
	return resp, err
}

// decompressStream is [decompress] for the 200 of a stream. An error goes to the client as it is.
func decompressStream(resp *http.Response) {
	if resp.StatusCode == http.StatusOK {
		decompress(resp)
	}
}

// decompress turns a compressed response into a plain one, and sets its field Uncompressed.
func decompress(resp *http.Response) {
	if !strings.EqualFold(firstValue(resp.Header, "Content-Encoding"), "gzip") {
		return
	}
	delete(resp.Header, "Content-Encoding")
	delete(resp.Header, "Content-Length")
	body := &gzipBody{from: resp.Body}
	resp.Body = body
	resp.ContentLength = -1
	resp.Uncompressed = true
	if from, ok := body.from.(notifier); ok {
		resp.Body = notifyingGzipBody{body, from}
	}
}

// gzipBody decompresses a series of gzip members; an API server sends one for each flush. Between
// members it has no decompressor. It has one reader at a time. Close may be called during Read,
// and must be called.
//
// Package gzip cannot be asked whether it has output without waiting for input. So it runs as a
// coroutine, which Ready can suspend where the input ends.
type gzipBody struct {
	from io.ReadCloser

	// state says who owns the fields below: the reader while it is gzipReading, and otherwise Close.
	state   atomic.Int32
	next    func() ([]byte, bool) // continues the coroutine; nil between members
	stop    func()
	mayWait bool   // the coroutine may wait for input
	unread  []byte // in the coroutine's buffer
	err     error  // returned once unread is empty
}

// The values of gzipBody.state.
const (
	gzipIdle = iota
	gzipReading
	gzipClosed
)

// decompressor uses about 55 KiB, whatever the compression ratio.
type decompressor struct {
	gzip.Reader
	in  bufio.Reader
	out [smallCopy]byte
}

var decompressors = sync.Pool{New: func() any { return new(decompressor) }}

func (b *gzipBody) Read(p []byte) (int, error) {
	if !b.state.CompareAndSwap(gzipIdle, gzipReading) {
		return 0, http.ErrBodyReadAfterClose
	}
	defer b.endRead()
	b.advance(true)
	if len(b.unread) == 0 {
		return 0, b.err
	}
	n := copy(p, b.unread)
	b.unread = b.unread[n:]
	return n, nil
}

// Ready reports whether Read would return without waiting.
func (b *gzipBody) Ready() bool {
	if !b.state.CompareAndSwap(gzipIdle, gzipReading) {
		return true
	}
	defer b.endRead()
	return b.advance(false)
}

// SetResumable forwards [h2client.Body.SetResumable].
func (b *gzipBody) SetResumable(resumable bool) { h2client.SetResumable(b.from, resumable) }

// endRead ends the coroutine if the body was closed during the read.
func (b *gzipBody) endRead() {
	if !b.state.CompareAndSwap(gzipReading, gzipIdle) && b.stop != nil {
		b.stop()
	}
}

func (b *gzipBody) Close() error {
	if b.state.Swap(gzipClosed) == gzipIdle && b.stop != nil {
		b.stop()
	}
	return b.from.Close()
}

// advance runs the coroutine, and reports whether there are bytes or an error for the reader.
func (b *gzipBody) advance(wait bool) bool {
	b.mayWait = wait
	for len(b.unread) == 0 && b.err == nil {
		if b.next == nil {
			if !wait && !Ready(b.from) {
				return false
			}
			first := make([]byte, 1) // wait for the next member without a decompressor
			if _, b.err = io.ReadFull(b.from, first); b.err != nil {
				break
			}
			b.next, b.stop = iter.Pull(func(yield func([]byte) bool) { b.err = b.members(&gzipInput{b, first, yield}) })
		}
		var running bool
		if b.unread, running = b.next(); !running {
			b.next = nil
			b.stop = nil
		} else if len(b.unread) == 0 {
			return false
		}
	}
	return true
}

// members is the coroutine. It yields decompressed bytes, and returns when a member ends and no
// further input is buffered.
func (b *gzipBody) members(in *gzipInput) error {
	d, _ := decompressors.Get().(*decompressor)
	defer decompressors.Put(d)
	defer d.in.Reset(nil)
	for d.in.Reset(in); ; {
		err := d.Reset(&d.in)
		d.Multistream(false) // otherwise the end of a member would wait for the next one
		for err == nil {
			var n int
			if n, err = d.Read(d.out[:]); n > 0 && !in.yield(d.out[:n]) {
				return nil
			}
		}
		if err != io.EOF {
			return err
		}
		if d.in.Buffered() == 0 {
			return nil
		}
	}
}

// gzipInput is the coroutine's input. If it must not block, it suspends the coroutine by yielding nil.
type gzipInput struct {
	body  *gzipBody
	first []byte // comes before the rest of the body
	yield func([]byte) bool
}

func (in *gzipInput) Read(p []byte) (int, error) {
	if n := copy(p, in.first); n > 0 {
		in.first = nil
		return n, nil
	}
	for !in.body.mayWait && !Ready(in.body.from) {
		if !in.yield(nil) {
			return 0, http.ErrBodyReadAfterClose
		}
	}
	return in.body.from.Read(p)
}

// notifier is a body that can signal when it is readable.
type notifier interface{ OnReady(f func()) }

// notifyingGzipBody is the gzipBody of a stream that can be parked.
type notifyingGzipBody struct {
	*gzipBody
	source notifier
}

// OnReady calls f once, as soon as there is output or more input. That input may give no output, so
// the caller has to ask Ready again.
func (b notifyingGzipBody) OnReady(f func()) {
	if b.Ready() {
		f()
	} else {
		b.source.OnReady(f)
	}
}
