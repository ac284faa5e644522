//go:build !linux

package runfiles

import "context"

// changes reports nothing on this system, so the caller polls.
type changes struct{}

func watchDirectory(context.Context, string) *changes { return new(changes) }

func (*changes) wait(ctx context.Context) (reported bool) {
	poll(ctx)
	return false
}
