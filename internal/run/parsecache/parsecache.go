// Package parsecache shares the result of parsing among all who have read the same content, such as the listeners
// or clusters that name one file.
//
// The key is the content and not the file, so a result is never stale. Each user still reads the file and checks
// its permissions.
package parsecache

import (
	"crypto/sha256"
	"encoding/binary"
	"runtime"
	"sync"
	"weak"
)

// Key is a digest of everything that a result depends on.
type Key [sha256.Size]byte

// KeyOf returns the key for a list of inputs.
func KeyOf(inputs ...[]byte) Key {
	h := sha256.New()
	for _, input := range inputs {
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(input))))
		h.Write(input)
	}
	return Key(h.Sum(nil))
}

// Cache holds results, which nobody may modify. A result stays while a user has the pointer to it, and the garbage
// collector frees it afterwards. The zero value is empty, and safe for concurrent use.
type Cache[T any] struct {
	results sync.Map // weak.Pointer[T] by Key
	// recent keeps a result for two garbage collections after its last use, so that it outlasts the steps of a
	// loop whose body drops it.
	recent sync.Pool
}

// Load returns the result for a key, or nil.
func (c *Cache[T]) Load(key Key) *T {
	found, _ := c.results.Load(key)
	pointer, _ := found.(weak.Pointer[T])
	result := pointer.Value()
	if result != nil {
		c.recent.Put(result)
	}
	return result
}

// Store sets the result for a key.
func (c *Cache[T]) Store(key Key, result *T) {
	pointer := weak.Make(result)
	c.results.Store(key, pointer)
	c.recent.Put(result)
	runtime.AddCleanup(result, func(key Key) { c.results.CompareAndDelete(key, pointer) }, key)
}
