package stream

import "bytes"

// Pass processes bytes of the response, and returns those that the client gets: complete frames,
// without the bookmarks that the client did not ask for. The last rest bytes of buf are the
// beginning of a frame. The caller has to pass them again, followed by the next bytes that it
// reads. full is true if no more bytes can be added, because buf is full or the response has ended.
// An incomplete frame is then passed on in pieces.
//
// Pass overwrites buf, and its result is valid until buf changes. The error is [ErrMismatch],
// [ErrRefused] or [ErrPlain]. After an error, the client still gets the returned bytes, but nothing
// more of this response.
func (w *Watch) Pass(buf []byte, full bool) (send []byte, rest int, err error) {
	if w.format == noFormat {
		return buf, 0, nil
	}
	done := 0        // how many bytes of buf are consumed
	out := 0         // how many bytes of buf are to be sent
	var grown []byte // replaces buf[:out] if the output outgrows the consumed input
	for done < len(buf) && err == nil {
		size, last := w.piece(buf[done:], full && done == 0)
		if size == 0 {
			break
		}
		var p []byte
		p, err = w.frame(buf[done:done+size], last)
		done += size
		if len(p) == 0 {
			continue
		}
		switch {
		case grown == nil && out+len(p) <= done:
			if out+len(p) != done || len(p) != size { // earlier bytes were dropped, so p has to move
				copy(buf[out:], p)
			}
			out += len(p)
		default:
			if grown == nil {
				grown = append(make([]byte, 0, len(buf)+len(p)), buf[:out]...)
			}
			grown = append(grown, p...)
		}
	}
	w.passed += int64(done)
	if grown != nil {
		return grown, len(buf) - done, err
	}
	return buf[:out], len(buf) - done, err
}

// piece returns how many bytes at the start of p belong to the current frame, and whether the frame
// ends there. size is 0 if the frame has to be buffered until it is complete.
func (w *Watch) piece(p []byte, full bool) (size int, last bool) {
	if w.format == jsonLines {
		if end := bytes.IndexByte(p, '\n'); end >= 0 {
			return end + 1, true
		}
	} else {
		if !w.inside {
			w.left = protobufLength(p)
		}
		if w.left > 0 && w.left <= int64(len(p)) {
			return int(w.left), true
		}
	}
	if w.inside || full {
		w.left -= int64(len(p))
		return len(p), false
	}
	return 0, false
}

// frame processes a frame, or the next piece of a frame, and returns the bytes that the client
// gets.
func (w *Watch) frame(p []byte, last bool) ([]byte, error) {
	begins := !w.inside
	if begins {
		w.event = jsonEvent{}
	}
	w.inside = !last
	if w.format == jsonLines {
		w.event.scan(p)
	} else if begins {
		w.event.event = protobufEvent(p)
	}
	if begins {
		// A client that has part of a frame must get the rest before any bookmark.
		unwantedBookmark := w.event.kind == bookmark && (!w.bookmarks || w.partialFrame.resending)
		repeated := w.repeats > 0 && w.event.kind != failure
		w.hidden = unwantedBookmark || repeated
	}
	if w.first && w.hidden && w.format == jsonLines {
		w.columns.keep(p, last)
	}
	if last {
		if err := w.take(w.event.event, p); err != nil {
			return nil, err
		}
	}
	if w.hidden {
		return nil, nil
	}
	w.sent = true
	resending := w.partialFrame.resending
	if !begins || !last || resending {
		var same bool
		if p, same = w.partialFrame.pass(p, last); !same {
			return nil, ErrMismatch
		}
	}
	if begins && !resending {
		p = w.columns.insert(p)
	}
	return p, nil
}

// Refusal returns the ERROR event that caused [ErrRefused] or [ErrPlain]. The client gets that
// event if no other API server can continue the watch. Refusal returns nil if the client has part
// of a frame, and so cannot read another event.
func (w *Watch) Refusal() []byte {
	if w.partialFrame.sent.length > 0 {
		return nil
	}
	return w.refusal
}

// Whole reports whether the client has received only complete frames.
func (w *Watch) Whole() bool { return w.partialFrame.sent.length == 0 }
