//go:build unix

package setup

import (
	"io/fs"
	"syscall"
)

func ownerOf(info fs.FileInfo) *Owner {
	stat := info.Sys().(*syscall.Stat_t)
	return &Owner{UID: int(stat.Uid), GID: int(stat.Gid)}
}
