package frontend

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// Socket is the What of a Unix socket in the result of [Listener.Files]. While such a socket is unusable,
// no client can connect to it.
const Socket = "socket"

// Files returns the files and sockets that an open listener relies on.
func (l *Listener) Files(ctx context.Context) (all []filestate.Kept) {
	s := l.service.Load()
	for _, socket := range l.sockets {
		if addr := socket.Addr(); addr.Network() == "unix" && !strings.HasPrefix(addr.String(), "@") {
			all = append(all, filestate.Kept{What: Socket, Path: addr.String(), Keep: func() (bool, error) {
				return listen.Keep(ctx, socket, os.FileMode(l.Config().SocketMode))
			}})
		}
	}
	c := s.Certificates
	if c == nil {
		return all
	}
	all = append(all, filestate.Kept{What: "certificate", Path: c.files.CertFile, Keep: func() (bool, error) {
		if failure := c.current.Load().failure; failure != "" {
			return false, filestate.Logged{Err: errors.New(failure)}
		}
		return false, nil
	}})
	if revoked := c.revoked.Load(); revoked != nil {
		all = append(all, filestate.Kept{What: "revocation list", Path: c.files.ClientCRLFile, Keep: func() (bool, error) {
			if revoked.failure != nil {
				return false, filestate.Logged{Err: revoked.failure}
			}
			return false, nil
		}})
	}
	return all
}
