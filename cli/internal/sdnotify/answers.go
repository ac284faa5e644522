package sdnotify

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var hangUpGuard = guard.At("listener check end")

// Answers returns nil if an HTTP or HTTPS server responds at an address of this
// machine before ctx ends, with any status.
func Answers(ctx context.Context, a net.Addr) error {
	// An unspecified address (0.0.0.0, ::) is dialled on loopback.
	c, err := (&net.Dialer{}).DialContext(ctx, a.Network(), a.String())
	if err != nil {
		return err
	}
	defer c.Close()
	stop := hangUpGuard.OnDone(ctx, func() { c.Close() })
	defer stop()
	if _, err = io.WriteString(c, listen.SelfTest); err != nil {
		return noResponseError(ctx, a, err)
	}
	first := make([]byte, len("HTTP/1."))
	if _, err := io.ReadFull(bufio.NewReader(c), first); err != nil {
		return noResponseError(ctx, a, err)
	}
	if !strings.HasPrefix(string(first), "HTTP/1.") {
		return fmt.Errorf("%s responds with %q, which is not HTTP", a, first)
	}
	return nil
}

// noResponseError adds the address to err. If ctx has ended, it reports a timeout instead of the resulting
// "closed connection" error.
func noResponseError(ctx context.Context, a net.Addr, err error) error {
	if ctx.Err() != nil {
		err = errors.New("no response in time")
	}
	return fmt.Errorf("%s: %w", a, err)
}
