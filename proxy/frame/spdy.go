package frame

import "encoding/binary"

// SPDY follows one direction of a SPDY connection and knows where frames end.
//
// Source: SPDY Protocol, draft 3.1, section 2.2.
type SPDY struct {
	header [8]byte // header of the next frame; its last three bytes are the payload's length
	got    int     // how many bytes of the header have come
	left   int     // bytes of the payload still to come
}

// Boundary reports whether the bytes seen so far end at a frame boundary.
func (f *SPDY) Boundary() bool { return f.got == 0 && f.left == 0 }

// Step consumes the next bytes of the connection up to the end of a frame, and returns their number.
func (f *SPDY) Step(p []byte) (n int) {
	if f.left == 0 {
		n = copy(f.header[f.got:], p)
		if f.got += n; f.got == len(f.header) {
			f.left = int(binary.BigEndian.Uint32(f.header[4:]) & 0xffffff)
			f.got = 0
		}
	}
	payload := min(f.left, len(p)-n)
	f.left -= payload
	return n + payload
}

// SPDYData returns a data frame with less than 16 MiB of data. fin makes it the last one of its stream.
func SPDYData(stream uint32, fin bool, data []byte) []byte {
	flagsAndLength := uint32(len(data))
	if fin {
		flagsAndLength |= 1 << 24
	}
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 8+len(data)), stream)
	b = binary.BigEndian.AppendUint32(b, flagsAndLength)
	return append(b, data...)
}
