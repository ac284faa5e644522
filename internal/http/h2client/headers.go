package h2client

import (
	"cmp"
	"encoding/binary"
	"net/http"
	"strconv"

	"golang.org/x/net/http2/hpack"
)

// longValue is the length from which a value is sent in Huffman code. nginx limits the length of a value as it is
// sent, by default to 8 KiB, and ends the whole connection for a longer one. A token with many groups may fit only
// in that code, which client-go uses too.
const longValue = 2 << 10

// headerBlock is a request's fields in HPACK. Each is a literal that is never indexed: clients share the
// connection, and none may learn from the compression what another has sent. Compressing ordinary fields
// would also take a twentieth of a request's CPU time, and save few bytes beside a token and an audit ID.
//
// Source: RFC 7541, sections 5 and 6.2.3.
type headerBlock struct {
	bytes []byte
	size  uint64 // as SETTINGS_MAX_HEADER_LIST_SIZE counts it
}

// encode replaces the block with the request's fields. first says that it is the connection's first block.
//
// Source: RFC 9113, sections 8.2.2 and 8.3.1.
func (h *headerBlock) encode(r *Request, first bool) {
	h.bytes = h.bytes[:0]
	h.size = 0
	if first { // a dynamic table of size 0 is within any limit that the server may set (RFC 7541, section 4.2)
		const tableSizeZero = 0x20
		h.bytes = append(h.bytes, tableSizeZero)
	}
	h.add(":method", cmp.Or(r.Method, http.MethodGet))
	h.add(":scheme", "https")
	h.add(":authority", r.Host)
	h.add(":path", r.Target)
	if len(r.Payload) > 0 || r.Method == http.MethodPost || r.Method == http.MethodPut || r.Method == http.MethodPatch {
		h.add("content-length", strconv.Itoa(len(r.Payload)))
	}
	lower := make([]byte, 0, 64)
	for name, values := range r.Header {
		lower = appendLower(lower[:0], name)
		switch string(lower) {
		case "host", "connection", "proxy-connection", "keep-alive", "upgrade", "content-length", "transfer-encoding", "trailer":
			continue
		}
		for _, value := range values {
			if string(lower) != "te" || value == "trailers" {
				h.add(name, value)
			}
		}
	}
}

// add appends a field, with its name in lower case.
func (h *headerBlock) add(name, value string) {
	const neverIndexed, fieldOverhead = 0x10, 32
	h.bytes = append(h.bytes, neverIndexed)
	h.bytes = appendLength(h.bytes, plain, len(name))
	h.bytes = appendLower(h.bytes, name)
	h.bytes = appendValue(h.bytes, value)
	h.size += uint64(len(name) + len(value) + fieldOverhead)
}

// The first bit of a string's length says how the string is coded.
const (
	plain   = 0
	huffman = 1 << 7
)

func appendValue(b []byte, value string) []byte {
	if len(value) >= longValue {
		if n := int(hpack.HuffmanEncodeLength(value)); n < len(value) {
			return hpack.AppendHuffmanString(appendLength(b, huffman, n), value)
		}
	}
	return append(appendLength(b, plain, len(value)), value...)
}

// appendLength appends the coding and the length of a string, which is an integer with a prefix of 7 bits.
func appendLength(b []byte, coding byte, n int) []byte {
	const fullPrefix = 1<<7 - 1
	if n < fullPrefix {
		return append(b, coding|byte(n))
	}
	return binary.AppendUvarint(append(b, coding|fullPrefix), uint64(n-fullPrefix))
}

// appendLower appends a field's name, which is ASCII, in lower case.
func appendLower(b []byte, name string) []byte {
	start := len(b)
	b = append(b, name...)
	for i, c := range b[start:] {
		if 'A' <= c && c <= 'Z' {
			b[start+i] = c + 'a' - 'A'
		}
	}
	return b
}
