package rawio

import (
	"errors"
	"net"
)

// Peek returns [errors.ErrUnsupported]. Only sockets from systemd need it.
func Peek(net.Conn) (byte, error) { return 0, errors.ErrUnsupported }
