//go:build slow

package portforward

import (
	"errors"
	"io"
	"syscall"
	"testing"
	"time"
)

func TestASlowReaderGetsEverythingBeforeThePodsReset(t *testing.T) {
	c := newCluster(t)
	conn := dial(t, c.forward("web-1 :21").addresses[0], "")
	conn.SetReadBuffer(64 << 10)
	conn.greeting()
	var got int64
	var err error
	for tick := time.Tick(5 * time.Millisecond); err == nil; <-tick {
		var n int64
		n, err = io.CopyN(io.Discard, conn.r, 32<<10)
		got += n
	}
	if got != answerBytes || !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %d bytes, then %v; want %d, then a reset", got, err, answerBytes)
	}
	c.expect("connection reset by peer")
}
