package httpclient

import (
	"io"
	"net"
	"slices"
	"testing"
)

// recordedWrites is a connection that records each write, or fails it.
type recordedWrites struct {
	net.Conn
	writes []string
	err    error
}

func (c *recordedWrites) Write(p []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	c.writes = append(c.writes, string(p))
	return len(p), nil
}

func TestCorkedWritesAreSentTogether(t *testing.T) {
	broken := newHTTP2Socket(&recordedWrites{err: io.ErrClosedPipe})
	broken.Cork()
	io.WriteString(broken, "must not reach the buffer's next connection")
	if err := broken.Uncork(); err != io.ErrClosedPipe {
		t.Errorf("Uncork returns %v, want the write's error", err)
	}

	c := new(recordedWrites)
	s := newHTTP2Socket(c)
	s.Cork()
	io.WriteString(s, "a")
	io.WriteString(s, "b")
	err := s.Uncork()
	io.WriteString(s, "c")
	if want := []string{"ab", "c"}; err != nil || !slices.Equal(c.writes, want) {
		t.Errorf("writes %q, %v; want %q", c.writes, err, want)
	}
}
