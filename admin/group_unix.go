//go:build unix

package admin

import (
	"cmp"
	"context"
	"io/fs"
	"strconv"
	"syscall"

	"github.com/kuberelay/kuberelay/internal/os/accounts"
)

// groupOf is the name of a file's group, or its ID if it has no name.
func groupOf(info fs.FileInfo) string {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return "unknown"
	}
	gid := strconv.FormatUint(uint64(stat.Gid), 10)
	ctx, cancel := context.WithTimeout(context.Background(), accounts.Wait)
	defer cancel()
	return cmp.Or(accounts.GroupName(ctx, gid), gid)
}
