package stream

import "bytes"

// Pass takes what was read of the answer, and returns what the client gets of
// it: whole frames, without the bookmarks that it did not ask for. The last rest
// bytes of buf are the beginning of a frame; they have to come again, in front of
// what is read next. full says that nothing can be read next, since buf has no
// room or the answer is over: then a frame is passed on in pieces.
//
// It writes to buf. What it returns holds until buf changes. After an error,
// which is [ErrMismatch], [ErrRefused] or [ErrPlain], the client still gets what is
// returned, and nothing else of this answer.
func (w *Watch) Pass(buf []byte, full bool) (send []byte, rest int, err error) {
	if w.format == noFormat {
		return buf, 0, nil
	}
	done, out := 0, 0 // of buf: what is read, and what of it is sent
	var grown []byte  // in place of buf[:out], once that has no room
	for done < len(buf) && err == nil {
		size, last := w.piece(buf[done:], full && done == 0)
		if size == 0 {
			break
		}
		var p []byte
		p, err = w.frame(buf[done:done+size], last)
		done += size
		switch {
		case len(p) == 0:
		case grown == nil && out+len(p) <= done:
			if out+len(p) != done || len(p) != size { // moved by what was left out before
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

// piece returns how much of p belongs to the frame that it begins with, or is
// inside of, and whether that ends there. It is 0 for a frame that has to wait for
// its end.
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

// frame takes a frame, or the next piece of one, and returns what the client gets
// of it.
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
		// A client with half a frame gets the rest of it first.
		w.hidden = w.event.kind == bookmark && (!w.bookmarks || w.partialFrame.resending) || w.repeats > 0 && w.event.kind != failure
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

// Refusal returns the ERROR event that led to [ErrRefused] or [ErrPlain]. The client gets
// the event if no other API server can go on with the watch; nil if the client has half a
// frame, and can read no event.
func (w *Watch) Refusal() []byte {
	if w.partialFrame.sent.length > 0 {
		return nil
	}
	return w.refusal
}

// Whole reports whether the client has whole frames only.
func (w *Watch) Whole() bool { return w.partialFrame.sent.length == 0 }
