package h2client

import (
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// errProtocol is in the chain when the server violates RFC 9113, or a limit of this
// package.
var errProtocol = errors.New("HTTP/2 protocol error")

func violation(what string) error { return fmt.Errorf("%w: %s", errProtocol, what) }

// read handles the server's frames, and returns why the connection has to end.
func (c *conn) read() error {
	in := http2.NewFramer(nil, c.socket) // TLS has a buffer
	in.SetReuseFrames()
	in.SetMaxReadFrameSize(frameSize)
	in.ReadMetaHeaders = hpack.NewDecoder(tableSize, nil)
	in.MaxHeaderListSize = maxHeaderBytes
	for {
		frame, err := in.ReadFrame()
		if err == nil {
			err = c.receive(frame)
		} else if bad, ok := errors.AsType[http2.StreamError](err); ok {
			err = nil
			c.reject(bad)
		}
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF // it is not the end of any body
		}
		if err != nil {
			return fmt.Errorf("read from the HTTP/2 connection: %w", err)
		}
	}
}

// reject ends the stream of a frame that is not valid.
func (c *conn) reject(bad http2.StreamError) {
	c.mu.Lock()
	defer c.unlock()
	if b := c.streams[bad.StreamID]; b != nil {
		b.reset(bad.Code, violation(bad.Error()))
	}
}

// receive takes a frame. An error ends the connection.
func (c *conn) receive(frame http2.Frame) (err error) {
	c.mu.Lock()
	defer c.unlock()
	endsWait := !c.timeoutFrom.IsZero() // requests may be waiting for this frame
	c.lastFrame = time.Now()
	c.timeoutFrom = time.Time{}
	c.waking = false
	queued := c.out.Len()
	switch f := frame.(type) {
	case *http2.SettingsFrame:
		err = c.settings(f)
	case *http2.PingFrame:
		if f.IsAck() {
			c.pingSent = time.Time{}
			c.needsAck = false
			endsWait = true
		} else {
			_ = c.framer.WritePing(true, f.Data)
		}
	case *http2.WindowUpdateFrame:
		if f.StreamID == 0 {
			c.sendWindow = grow(c.sendWindow, int64(f.Increment))
		}
	case *http2.GoAwayFrame:
		c.gotGoAway = true
		c.t.lastGoAway.Store(new(c.lastFrame))
		c.goAway(f.LastStreamID)
	case *http2.PushPromiseFrame:
		err = violation("the server pushes")
	case *http2.DataFrame:
		if c.taken += f.Length; c.taken >= connWindow/2 {
			_ = c.framer.WriteWindowUpdate(0, c.taken)
			c.taken = 0
		}
	}
	if b := c.streams[frame.Header().StreamID]; b != nil { // else it has ended
		b.receive(frame)
	}
	if endsWait {
		c.callbacks = append(c.callbacks, c.t.notify)
	}
	if c.out.Len() > queued {
		c.replies++
	}
	switch {
	case err != nil:
		return err
	case !c.gotSettings:
		return violation("the server does not begin with its settings")
	case c.replies > maxReplies:
		return errNotReading
	}
	return nil
}

// settings applies those of the server's settings that matter to this client. mu is held.
func (c *conn) settings(f *http2.SettingsFrame) error {
	if f.IsAck() {
		return nil
	}
	for i := range f.NumSettings() {
		s := f.Setting(i)
		if s.Valid() != nil {
			return violation("invalid setting " + s.String())
		}
		switch s.ID {
		case http2.SettingMaxConcurrentStreams:
			c.maxStreams = min(s.Val, maxStreams)
		case http2.SettingMaxHeaderListSize:
			c.maxHeader = s.Val
		case http2.SettingInitialWindowSize:
			c.setInitialWindow(int(s.Val))
		case http2.SettingMaxFrameSize:
			c.maxFrame = min(int(s.Val), uploadBatch)
		default:
		}
	}
	_ = c.framer.WriteSettingsAck()
	if !c.gotSettings {
		c.gotSettings = true
		c.handshake <- nil
	}
	return nil
}

// goAway handles a GOAWAY frame. The streams that the server has accepted continue. mu is held.
func (c *conn) goAway(accepted uint32) {
	c.noNewStreams = true
	c.retired = true
	for id, b := range c.streams {
		if id > accepted {
			b.end(ErrRefused)
		}
	}
	if len(c.streams) == 0 {
		c.end(ErrRefused)
	}
}
