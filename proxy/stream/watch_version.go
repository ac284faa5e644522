package stream

import "bytes"

// take processes a complete event, and updates the version from which the watch could be resumed.
func (w *Watch) take(e event, frame []byte) error {
	first := w.first
	w.first = false
	switch {
	case e.kind == failure:
		return w.fail(frame, first)
	case w.repeats > 0:
		return w.repeat(e)
	}
	follows := e.version > w.last || e.version == w.last && e.kind == bookmark
	together := w.deletions > 0 && e.kind == deleted && e.version == w.last && (w.expiring || !first)
	switch {
	case together:
		w.deletions++
		w.lost = w.lost || !w.expiring
	case e.kind == unknown, e.version == 0, w.live && !follows:
		// The events are not in the order that Kubernetes promises, so this API follows its own
		// rules.
		w.lost = true
		if w.resumed {
			return ErrMismatch
		}
	case w.live || e.kind != added:
		if e.kind == deleted {
			w.deletions = 1
		} else if e.version > w.last {
			w.deletions = 0
		}
		w.live, w.last = true, e.version
		w.awaitsBookmark = w.awaitsBookmark && e.kind != bookmark
	}
	return nil
}

// fail handles an ERROR event. first is true if the API server has sent no other event.
func (w *Watch) fail(frame []byte, first bool) error {
	switch {
	case bytes.Contains(frame, []byte(ownPrefix)):
		// A kuberelay host has ended the watch on purpose. Another host might not know the reason.
	case first && w.resumed:
		w.refusal = bytes.Clone(frame)
		return ErrRefused
	case first && !w.live && !w.sent && w.Plain():
		// With bookmarks, an initial state is a watch-list (KEP-3157), which an API server
		// refuses if its etcd cannot report progress.
		w.refusal = bytes.Clone(frame)
		return ErrPlain
	}
	w.failed = true
	return nil
}

// Expiring marks the watch as a watch of Events. Events that expire with the same etcd lease are
// deleted with one resource version, and a client may have received only some of those deletions.
// So after a deletion, the watch is resumed from the previous version, and the deletions that the
// client already has are skipped.
func (w *Watch) Expiring() { w.expiring = true }

// repeated returns how many events the next API server has to send again.
func (w *Watch) repeated() int {
	if w.expiring {
		return w.deletions
	}
	return 0
}

// repeat skips a repeated event, after checking that the client already has it.
func (w *Watch) repeat(e event) error {
	switch {
	case e.kind == deleted && e.version == w.last:
		w.repeats--
	case e.kind != bookmark || e.version >= w.last:
		w.lost = true
		return ErrMismatch
	}
	return nil
}
