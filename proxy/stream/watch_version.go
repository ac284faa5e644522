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
		return w.skipRepeat(e)
	}
	bookmarkAtLast := e.version == w.last && e.kind == bookmark
	inOrder := e.version > w.last || bookmarkAtLast
	// Objects that expire with one etcd lease are deleted at the same version: see [Watch.Expiring].
	batchDeletion := w.deletions > 0 && e.kind == deleted && e.version == w.last && (w.expiring || !first)
	switch {
	case batchDeletion:
		w.deletions++
		w.lost = w.lost || !w.expiring // only a watch of Events can be resumed within a batch
	case e.kind == unknown, e.version == 0, w.live && !inOrder:
		// The event is unknown, has no version or is out of order, so no version is safe to resume from.
		w.lost = true
		if w.resumed {
			return ErrMismatch
		}
	case w.live || e.kind != added:
		// Initial events are all ADDED and unordered. Only the events after them advance the version.
		if e.kind == deleted {
			w.deletions = 1
		} else if e.version > w.last {
			w.deletions = 0
		}
		w.live = true
		w.last = e.version
		w.awaitsBookmark = w.awaitsBookmark && e.kind != bookmark
	}
	return nil
}

// fail handles an ERROR event. It returns an error if the watch should be retried, and nil if the client gets
// the event. first is true for the first event of a response.
func (w *Watch) fail(frame []byte, first bool) error {
	switch {
	case bytes.Contains(frame, []byte(ownPrefix)):
		// A kuberelay host ended the watch on purpose, as after a revocation. Do not retry: other hosts may
		// not know yet.
	case first && w.resumed:
		w.refusal = bytes.Clone(frame)
		return ErrRefused
	case first && !w.live && !w.sent && w.Plain():
		// Retry without the bookmarks that kuberelay added. They turn the request into a WatchList
		// (KEP-3157), which an API server refuses if its etcd cannot report progress.
		w.refusal = bytes.Clone(frame)
		return ErrPlain
	}
	w.failed = true
	return nil
}

// Expiring marks the watch as a watch of the resource "events". Events that expire with the same etcd lease
// are deleted with one resource version, and a client may have received only some of those deletions. So
// after a deletion, the watch is resumed from the previous version, and the deletions that the client already
// has are skipped.
func (w *Watch) Expiring() { w.expiring = true }

// expectedRepeats returns how many deletions a resumed watch receives a second time: see [Watch.Expiring].
func (w *Watch) expectedRepeats() int {
	if w.expiring {
		return w.deletions
	}
	return 0
}

// skipRepeat handles an event while repeated deletions are expected. Any event but such a deletion or an
// older bookmark is a mismatch.
func (w *Watch) skipRepeat(e event) error {
	switch {
	case e.kind == deleted && e.version == w.last:
		w.repeats--
	case e.kind != bookmark || e.version >= w.last:
		w.lost = true
		return ErrMismatch
	}
	return nil
}
