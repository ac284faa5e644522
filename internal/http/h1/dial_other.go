//go:build !linux

package h1

import "syscall"

// setUserTimeout does nothing: without TCP_USER_TIMEOUT, only keep-alive probes
// detect a silent peer.
func setUserTimeout(_, _ string, _ syscall.RawConn) error { return nil }
