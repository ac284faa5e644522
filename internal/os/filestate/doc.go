// Package filestate detects changes of files by polling, not by notifications: that works through symlinks,
// over NFS, and for files that do not exist yet. A [Keeper] checks and restores the files that a process
// relies on.
package filestate
