//go:build !linux

package peercred

import (
	"errors"
	"net"
	"runtime"
)

const whyUnsupported = "peers can be identified only on Linux; this is " + runtime.GOOS

func ofConn(net.Conn, int) Peer { return Peer{Why: whyUnsupported} }

func checkSocket(int) error { return errors.New(whyUnsupported) }
