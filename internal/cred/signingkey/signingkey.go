// Package signingkey keeps the key that signs the tokens of "kuberelay credential" across restarts.
package signingkey

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io/fs"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

const size = 32

// Load returns the key in a file. If the file is missing, damaged or accessible to others, Load
// stores a new key there. If it cannot, or if path is empty, the new key is returned all the same.
// It logs at most one line.
func Load(path string, log *zap.Logger) (key [size]byte) {
	_, _ = rand.Read(key[:]) // It never fails: crypto/rand says so.
	if path == "" {
		return key
	}
	content, unusable := fileperm.ReadSecret(path, bounded.File)
	if len(content) > size && bytes.Equal(content, encode([size]byte(content))) {
		return [size]byte(content)
	}
	reason := "the file was damaged"
	if unusable != nil {
		reason = "the file was not readable by this user alone"
	}
	stored := store(path, key, log)
	if stored && !errors.Is(unusable, fs.ErrNotExist) {
		log.Warn("replaced the signing key: earlier tokens of kuberelay credential are invalid",
			zap.String("path", path), zap.String("reason", reason))
	}
	return key
}

// File is the key in use, and the place where the next start looks for it.
type File struct {
	Key  [size]byte
	Path string // empty if there is no such place
}

// SaveAs stores the key at path, if that is a new place. It logs a failure. It never writes to the same place
// again, because operators delete the file to invalidate all tokens at the next start.
func (f *File) SaveAs(path string, log *zap.Logger) {
	if path == "" || path == f.Path {
		return
	}
	if store(path, f.Key, log) {
		f.Path = path
	}
}

// store writes a key to a file. After a failure, it logs a warning and returns false.
func store(path string, key [size]byte, log *zap.Logger) bool {
	err := fileperm.WriteSecret(path, encode(key))
	if err != nil {
		log.Warn("cannot store the signing key: tokens of kuberelay credential will not survive a restart",
			zap.String("path", path), zap.Error(err))
	}
	return err == nil
}

// encode appends a checksum, so that a file that was overwritten, as with zeros, is not taken for a key.
func encode(key [size]byte) []byte {
	sum := sha256.Sum256(key[:])
	return append(key[:], sum[:]...)
}
