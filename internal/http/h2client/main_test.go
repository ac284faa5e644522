package h2client

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// scene is a Transport whose server the test plays frame by frame, on a fake clock.
type scene struct {
	*Transport
	t     *testing.T
	dials chan net.Conn

	healthData silence.Source // by default, the server answers its probes
}

func play(t *testing.T, test func(*testing.T, *scene)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &scene{t: t, dials: make(chan net.Conn)}
		began := time.Now()
		s.healthData = func() silence.HealthData { return silence.HealthData{AnsweringSince: began, LastProbe: time.Now()} }
		s.Transport = New(func(ctx context.Context) (net.Conn, error) {
			client, server := net.Pipe()
			select {
			case s.dials <- server:
				return sameRoute{client}, nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}, func() silence.HealthData { return s.healthData() })
		defer s.Close()
		test(t, s)
	})
}

// sameRoute is a connection whose machine stays in its network.
type sameRoute struct{ net.Conn }

func (sameRoute) SourceUnchanged() bool { return true }

// call is a request under way.
type call struct {
	cancel context.CancelCauseFunc
	done   chan struct{}
	resp   *http.Response
	err    error
}

func (s *scene) send(r Request) *call {
	ctx, cancel := context.WithCancelCause(s.t.Context())
	c := &call{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(c.done)
		c.resp, c.err = s.Do(ctx, &r)
	}()
	s.t.Cleanup(func() { // an open body would stay in the budget of later tests
		if <-c.done; c.resp != nil {
			c.resp.Body.Close()
		}
	})
	synctest.Wait()
	return c
}

func (s *scene) get() *call { return s.send(Request{Target: "/", Host: "a"}) }

// all returns the whole body, and the error of the request or of its body.
func (c *call) all() (string, error) {
	if <-c.done; c.err != nil {
		return "", c.err
	}
	defer c.resp.Body.Close()
	text, err := io.ReadAll(c.resp.Body)
	return string(text), err
}

func (c *call) body() *Body {
	<-c.done
	return c.resp.Body.(*Body)
}

// watch returns stream 1 of a new connection, with its header.
func (s *scene) watch() (*call, *server) {
	c, p := s.get(), s.accept()
	p.header(1, false, ":status", "200")
	p.got("HEADERS 1")
	return c, p
}

// server is the other end of a connection. Errors of its writes are ignored: tests
// look at what the client does.
type server struct {
	*http2.Framer
	t    *testing.T
	conn net.Conn
	deaf chan struct{} // closed: it stops reading after the next frame

	mu     sync.Mutex
	frames []string
	fields []hpack.HeaderField // of the last request
}

// silent accepts a connection, and sends nothing.
func (s *scene) silent() *server {
	conn := <-s.dials
	s.t.Cleanup(func() { conn.Close() })
	p := &server{Framer: http2.NewFramer(conn, nil), t: s.t, conn: conn, deaf: make(chan struct{})}
	go p.read()
	synctest.Wait()
	return p
}

func (s *scene) accept(settings ...http2.Setting) *server {
	p := s.silent()
	_ = p.WriteSettings(settings...)
	synctest.Wait()
	return p
}

func (p *server) read() {
	_, err := io.CopyN(io.Discard, p.conn, int64(len(http2.ClientPreface)))
	in := http2.NewFramer(nil, p.conn)
	in.SetMaxReadFrameSize(frameSize)
	in.ReadMetaHeaders = hpack.NewDecoder(tableSize, nil)
	for err == nil {
		select {
		case <-p.deaf:
			return
		default:
		}
		var frame http2.Frame
		frame, err = in.ReadFrame()
		p.note(frame)
	}
}

func (p *server) note(frame http2.Frame) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch f := frame.(type) {
	case nil:
		p.frames = append(p.frames, "end")
	case *http2.MetaHeadersFrame:
		p.frames, p.fields = append(p.frames, fmt.Sprint("HEADERS ", f.StreamID)), f.Fields
	case *http2.DataFrame:
		p.frames = append(p.frames, fmt.Sprint("DATA ", f.StreamID, f.Length, f.StreamEnded()))
	case *http2.RSTStreamFrame:
		p.frames = append(p.frames, fmt.Sprint(f.ErrCode, f.StreamID))
	case *http2.PingFrame:
		p.frames = append(p.frames, fmt.Sprint("PING ack=", f.IsAck()))
	case *http2.WindowUpdateFrame:
		if f.Increment != connWindow && f.Increment != largeWindow-streamWindow { // as a connection and a stream begin
			p.frames = append(p.frames, fmt.Sprint("WINDOW ", f.StreamID, f.Increment))
		}
	}
}

// got checks what the client has sent since the last check.
func (p *server) got(want ...string) {
	p.t.Helper()
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if diff := cmp.Diff(want, p.frames); diff != "" {
		p.t.Errorf("the client's frames (-want +got):\n%s", diff)
	}
	p.frames = nil
}

func (p *server) header(id uint32, last bool, pairs ...string) {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for pair := range slices.Chunk(pairs, 2) {
		_ = encoder.WriteField(hpack.HeaderField{Name: pair[0], Value: pair[1]})
	}
	_ = p.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block.Bytes(), EndStream: last, EndHeaders: true})
}

func (p *server) data(id uint32, last bool, text string) {
	for ; len(text) > frameSize; text = text[frameSize:] {
		_ = p.WriteData(id, false, []byte(text[:frameSize]))
	}
	_ = p.WriteData(id, last, []byte(text))
}

// serves checks that a request gets the answer that is sent on a stream.
func (p *server) serves(id uint32, c *call) {
	p.t.Helper()
	p.header(id, false, ":status", "200")
	p.data(id, true, "fine")
	if text, err := c.all(); text != "fine" || err != nil {
		p.t.Errorf("stream %d: %q, %v", id, text, err)
	}
}
