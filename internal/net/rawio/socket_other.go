//go:build !unix

package rawio

import (
	"io"
	"net"
)

// Of returns c.
func Of(c net.Conn) io.ReadWriter { return c }
