package stream

import "bytes"

// take notes a whole event: from which version the watch could go on now.
func (w *Watch) take(e event, frame []byte) error {
	first := w.first
	w.first = false
	if e.kind == failure {
		if w.resumed && first {
			w.refusal = bytes.Clone(frame)
			return ErrRefused
		}
		w.failed = true
		return nil
	}
	follows := e.version > w.last || e.version == w.last && e.kind == bookmark
	together := !first && w.deleted && e.kind == deleted && e.version == w.last
	w.deleted = e.kind == deleted
	switch {
	case together:
		// Events that expire with one lease of etcd are deleted in one version. So a
		// version does not say how far the client is.
		w.lost = true
	case e.kind == unknown, e.version == 0, w.live && !follows:
		// The order is not what Kubernetes promises: after a restored etcd, or
		// from an API that keeps to rules of its own.
		w.lost = true
		if w.resumed {
			return ErrMismatch
		}
	case w.live || e.kind != added:
		w.live, w.last = true, e.version
		w.unmarked = w.unmarked && e.kind != bookmark
	}
	return nil
}
