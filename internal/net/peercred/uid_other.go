//go:build !linux

package peercred

import "runtime"

func ofSocket(int) Peer {
	return Peer{Why: "peers can be identified only on Linux; this is " + runtime.GOOS}
}
