package stream

import (
	"errors"
	"mime"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// The errors with which Pass rejects a response. The client has received nothing of the data that
// caused the error.
var (
	// ErrMismatch means that the next API server does not continue where the previous one ended.
	ErrMismatch = errors.New("the next server does not continue the stream")
	// ErrRefused means that the next API server responded with an ERROR event, as it does when its history
	// does not reach back to the last version. See [Watch.Refusal].
	ErrRefused = errors.New("the next server cannot continue the watch")
	// ErrPlain means that the parameters which kuberelay added have changed the response. The next
	// query is the client's original one.
	ErrPlain = errors.New("the server has to be sent the client's own query")
)

// format is how a watch's events are encoded.
type format uint8

const (
	noFormat format = iota
	jsonLines
	protobufFrames
)

func formatOf(contentType, contentEncoding string) format {
	if contentEncoding != "" && contentEncoding != "identity" {
		return noFormat
	}
	mediaType, _, err := mime.ParseMediaType(contentType)
	if err != nil {
		return noFormat
	}
	switch mediaType {
	case "application/json":
		return jsonLines
	case "application/vnd.kubernetes.protobuf":
		return protobufFrames
	}
	return noFormat
}

// Watch is one client's watch, over all API servers that serve it in turn. It is not safe for
// concurrent use.
//
// A watch can be resumed from a resource version if the client has every event up to that version. Initial
// events are unordered, so the watch cannot be resumed until the client has them all. client-go's reflector
// and RetryWatcher follow the same rule.
type Watch struct {
	query     string    // the client's query
	bookmarks bool      // the client asked for bookmarks
	end       time.Time // from timeoutSeconds; zero if the API server chooses the timeout
	expiring  bool      // see [Watch.Expiring]

	responded      bool // some API server has responded with 200
	format         format
	last           uint64 // the client has every event up to this version; 0 if no such version is known
	live           bool   // the initial events are over, or there are none
	sent           bool   // the client has an event, or the beginning of one
	lost           bool   // the watch can no longer be resumed
	plain          bool   // no bookmarks are added to the query
	failed         bool   // the last event was an ERROR
	resumed        bool   // the current API server continues after another server's events
	first          bool   // the current API server has sent no event yet
	awaitsBookmark bool   // the client waits for the bookmark that ends its initial events
	passed         int64  // how many bytes of the current response Pass has consumed

	deletions int // how many deletions at resource version w.last the client has received
	repeats   int // how many of those deletions the current response has yet to repeat

	// The state of the frame that is being read.
	inside       bool  // the frame's beginning was passed on or dropped
	left         int64 // how many bytes of a protobuf frame are still to come
	hidden       bool  // the frame is not sent to the client
	event        jsonEvent
	partialFrame partialFrame

	columns columns
	refusal []byte
}

// NewWatch returns the Watch for a client's request. accept is the request's Accept header.
// NewWatch returns nil for a watch that cannot be tracked, such as one in CBOR. Such a watch goes
// to the API server unchanged.
func NewWatch(rawQuery, accept string, now time.Time) *Watch {
	query, err := url.ParseQuery(rawQuery)
	if err != nil || strings.Contains(accept, "cbor") || query.Has("continue") {
		return nil
	}
	w := &Watch{query: rawQuery, bookmarks: isTrue(query, "allowWatchBookmarks")}
	if seconds, err := strconv.ParseInt(query.Get("timeoutSeconds"), 10, 32); err == nil && seconds > 0 {
		w.end = now.Add(time.Duration(seconds) * time.Second)
	}
	version := query.Get("resourceVersion")
	initial := isTrue(query, "sendInitialEvents")
	w.awaitsBookmark = initial && w.bookmarks
	switch {
	case initial, version == "" || version == "0":
		// The watch has no version yet: with or without initial events, its start is unknown.
		w.live = query.Has("sendInitialEvents") && !initial
	default:
		w.last = versionOf([]byte(version))
		w.live = true
		if w.last == 0 {
			return nil
		}
	}
	return w
}

// Query returns the query for the next API server. It returns false if the watch cannot be resumed,
// because its timeout has passed or an event might be lost or repeated.
func (w *Watch) Query(now time.Time) (string, bool) {
	var without, pairs []string
	if !w.plain {
		without = []string{"allowWatchBookmarks"}
		pairs = []string{"allowWatchBookmarks=true"}
	}
	if !w.responded {
		return rewrite(w.query, without, pairs...), true
	}
	if !w.Resumable() {
		return "", false
	}
	if w.Over(now) {
		return "", false
	}
	if !w.end.IsZero() {
		left := int64((w.end.Sub(now) + time.Second - 1) / time.Second)
		without = append(without, "timeoutSeconds")
		pairs = append(pairs, "timeoutSeconds="+strconv.FormatInt(left, 10))
	}
	if w.last > 0 && w.live { // otherwise this is a watch-list that starts again
		// Remove the parameters that request initial events. The server would refuse them, or send those
		// events again.
		without = append(without, "resourceVersion", "resourceVersionMatch", "sendInitialEvents")
		rewind := uint64(min(w.expectedRepeats(), 1)) // one version back after a deletion: see [Watch.Expiring]
		pairs = append(pairs, "resourceVersion="+strconv.FormatUint(w.last-rewind, 10))
	}
	return rewrite(w.query, without, pairs...), true
}

// Plain makes the next query the client's original one. It returns false if the last query already
// was.
func (w *Watch) Plain() bool {
	if w.plain || w.bookmarks {
		return false
	}
	w.plain = true
	w.responded = false
	return true
}

// Resumable reports whether the watch can be resumed after a complete frame, provided that its
// timeout has not passed.
//
// A watch needs a version to resume from. Starting again from the current state would miss the
// objects that were created and deleted meanwhile, even if the client has no event yet.
//
// The exception is a watch-list (KEP-3157). It starts at the bookmark that ends its initial events, so it may
// start again as long as the client has received nothing. Between its first event and that bookmark it cannot
// be resumed, because a watch from a version would lack the bookmark.
func (w *Watch) Resumable() bool {
	switch {
	case w.lost, w.failed:
		return false
	case w.awaitsBookmark:
		return !w.sent
	}
	return w.last > 0 && w.live
}

// Position returns the version after which the events of another watch can follow, and how many
// bytes of the current response were consumed. The version is 0 if another watch cannot take over
// at this point.
func (w *Watch) Position() (version uint64, passed int64) {
	if w.lost || w.failed || w.awaitsBookmark || w.inside || !w.Whole() {
		return 0, w.passed
	}
	return w.last, w.passed
}

// Over reports whether a clean end of the API server's response is the end of the watch. That is so
// if the client's timeoutSeconds have passed, or if the last event was an ERROR.
func (w *Watch) Over(now time.Time) bool {
	if w.failed {
		return true
	}
	return !w.end.IsZero() && !now.Before(w.end.Add(-time.Second))
}

// Answer is called with the headers of an API server's 200. It returns false if the response's
// format differs from that of the events which the client already has.
func (w *Watch) Answer(contentType, contentEncoding string) bool {
	format := formatOf(contentType, contentEncoding)
	if w.format != noFormat && format != w.format {
		return false
	}
	w.resumed = w.responded && w.live
	w.first = true
	w.responded = true
	w.format = format
	w.lost = w.lost || format == noFormat
	w.inside = false
	w.passed = 0
	w.repeats = w.expectedRepeats()
	w.columns = columns{}
	w.partialFrame.resume()
	return true
}
