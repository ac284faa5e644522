package listen

import (
	"fmt"
	"net"
	"os"
)

// Duplicate returns a separate listener on l's socket. Other listeners on that socket may be accepting meanwhile.
func Duplicate(l net.Listener) (net.Listener, error) {
	if own, ok := l.(interface{ Duplicate() (net.Listener, error) }); ok {
		return own.Duplicate()
	}
	socket, ok := l.(interface{ File() (*os.File, error) })
	if !ok {
		return nil, fmt.Errorf("a listener of type %T has no File method", l)
	}
	f, err := socket.File()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return fileListener(f)
}
