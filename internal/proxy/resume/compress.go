package resume

import (
	"bytes"
	"compress/gzip"
	"sync"
)

var compressors = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the API server's level
	return w
}}

// compress returns a gzip member. Nothing is kept from one to the next, so a watch that waits, or
// whose client does not read, has no compressor.
func compress(p []byte) []byte {
	w, _ := compressors.Get().(*gzip.Writer)
	defer compressors.Put(w)
	var member bytes.Buffer
	w.Reset(&member)
	_, _ = w.Write(p) // a buffer does not fail
	_ = w.Close()
	return member.Bytes()
}
