package admin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

// unreachable says why there was no response, and what to do.
func (c *Client) unreachable(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err // the rest is the URL, which means nothing to the user
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w %s: %w, or uses another one", ErrNoSocket, c.where, ErrNotRunning)
	case neterr.Of(err) == neterr.Refused:
		return fmt.Errorf("%w: nothing responds on %s", ErrNotRunning, c.where)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("the socket %s%s: %w", c.where, socketAccessHint(c.where), err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("%w on %s: the process hangs or is stopped; restart it, unless a watchdog does", ErrSilent, c.where)
	}
	return fmt.Errorf("%s: %w", c.where, err)
}

// socketAccessHint describes who may connect to a socket, as far as the current user can see, and what
// to do. It never advises joining the group root.
func socketAccessHint(socket string) string {
	info, err := os.Stat(socket)
	if err != nil {
		return " is in a directory that you cannot access: run with sudo"
	}
	group := groupOf(info)
	advice := "run with sudo"
	if group != "root" {
		advice += ", or join that group"
	}
	return fmt.Sprintf(" is mode %04o of group %s: %s", info.Mode().Perm(), group, advice)
}
