package recording

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"slices"
	"strconv"
)

// binaryStream is the state of a stream with an early NUL.
type binaryStream struct {
	digest hash.Hash
	text   textFinder

	inArchive int64  // how many of the next bytes are a file of a tar archive
	tail      []byte // the latest bytes, in which a tar header may have begun
}

func newBinaryStream() *binaryStream { return &binaryStream{digest: sha256.New()} }

// findText returns the text to record after the stream's next data. The result is valid until the next call.
func (b *binaryStream) findText(data []byte) []byte {
	b.text.found = b.text.found[:0]
	for part := range slices.Chunk(data, maxTextLine-1) { // see [textFinder.add]
		b.addOutsideArchives(part)
	}
	return b.text.found
}

// addOutsideArchives passes everything but the files of tar archives to b.text. An archive may begin anywhere.
func (b *binaryStream) addOutsideArchives(data []byte) {
	for !b.text.full {
		skipped := min(b.inArchive, int64(len(data)))
		b.inArchive -= skipped
		data = data[skipped:]
		if len(data) == 0 {
			return
		}
		end, size := b.nextHeader(data)
		if end == 0 {
			b.text.add(data)
			return
		}
		b.text.add(data[:max(end-tarBlock, 0)])
		b.text.restart()
		b.inArchive = (size + tarBlock - 1) / tarBlock * tarBlock
		data = data[end:]
	}
}

// nextHeader is [findTarHeader] for a header that may have begun in earlier data.
func (b *binaryStream) nextHeader(data []byte) (end int, size int64) {
	const maxTail = tarBlock - 1
	if earlier := len(b.tail); earlier > 0 {
		b.tail = append(b.tail, data[:min(len(data), maxTail)]...)
		end, size = findTarHeader(b.tail)
		end = max(end-earlier, 0)
	}
	if end == 0 {
		end, size = findTarHeader(data)
	}
	if end > 0 {
		b.tail = b.tail[:0]
		return end, size
	}
	if len(b.tail) > 0 && len(data) < maxTail {
		data = b.tail
	}
	b.tail = append(b.tail[:0], data[max(len(data)-maxTail, 0):]...)
	return 0, 0
}

// The layout of a tar header.
//
// Source: https://www.gnu.org/software/tar/manual/html_node/Standard.html.
const (
	tarBlock                 = 512
	tarSizeStart, tarSizeEnd = 124, 136
	tarLinkStart             = 157 // the name of a link's target, which is all NULs for a file with content
	tarMagicStart            = 257
)

// findTarHeader returns the end of the first whole header of a file in data, or 0, and that file's size.
func findTarHeader(data []byte) (end int, size int64) {
	for start := earliestTarHeader(data); len(data)-start >= tarBlock; start++ {
		i := bytes.Index(data[start+tarMagicStart:], []byte("ustar"))
		start += i
		if i < 0 || len(data)-start < tarBlock {
			break
		}
		if size, ok := tarSize(data[start : start+tarBlock]); ok {
			return start + tarBlock, size
		}
	}
	return 0, 0
}

// earliestTarHeader returns a position before which no header of a file begins. It samples data for the NULs of the
// link's name, which is much faster in compressed data than a search.
func earliestTarHeader(data []byte) int {
	const word = 8
	at := tarLinkStart
	for at+word <= len(data) && binary.LittleEndian.Uint64(data[at:]) != 0 {
		at += tarMagicStart - tarLinkStart - word
	}
	return max(at-tarMagicStart, 0)
}

// tarSize returns the size in a file's header of the POSIX or the GNU format.
func tarSize(header []byte) (size int64, ok bool) {
	if magic := string(header[tarMagicStart:][:8]); magic != "ustar\x0000" && magic != "ustar  \x00" {
		return 0, false
	}
	if link := header[tarLinkStart:tarMagicStart]; bytes.Count(link, []byte{0}) < len(link) {
		return 0, false
	}
	field := header[tarSizeStart:tarSizeEnd]
	if digits, base256 := bytes.CutPrefix(field, []byte("\x80\x00\x00\x00\x00")); base256 { // from 8 GiB on
		for _, digit := range digits {
			size = size<<8 | int64(digit)
		}
		return size, true
	}
	size, err := strconv.ParseInt(string(bytes.Trim(field, " \x00")), 8, 64)
	return size, err == nil && size >= 0
}
