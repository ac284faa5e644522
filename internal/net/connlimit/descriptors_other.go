//go:build !unix

package connlimit

func exhausted(error) bool { return false }

func descriptors() int { return 0 }
