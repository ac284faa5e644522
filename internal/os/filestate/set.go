package filestate

import (
	"os"
	"slices"
)

// Set is [SameFile] for many files: it stats each of them only once.
type Set struct {
	byInode map[uint64][]os.FileInfo
}

// NewSet returns the files to which the paths lead now.
func NewSet(paths []string) Set {
	s := Set{byInode: make(map[uint64][]os.FileInfo, len(paths))}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			s.byInode[inode(info)] = append(s.byInode[inode(info)], info)
		}
	}
	return s
}

// Contains reports whether a path leads to one of the files.
func (s Set) Contains(path string) bool {
	info, err := os.Stat(path)
	return err == nil && slices.ContainsFunc(s.byInode[inode(info)], func(other os.FileInfo) bool { return os.SameFile(info, other) })
}
