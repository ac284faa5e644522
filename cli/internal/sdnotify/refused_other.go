//go:build !unix

package sdnotify

func refused(error) bool { return false }
