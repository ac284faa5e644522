package stream

import (
	"errors"
	"mime"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Errors that end a stream which went on at another API server. The client has
// nothing of what led to them.
var (
	// ErrMismatch says that the next API server does not go on where the one
	// before ended.
	ErrMismatch = errors.New("the next API server does not continue the stream")
	// ErrRefused says that the next API server answered with an ERROR event,
	// as it does when its history does not reach back to the last version. See
	// [Watch.Refusal].
	ErrRefused = errors.New("the next API server cannot continue the watch")
	// ErrPlain says that the answer is not the one to the client's own query, because
	// of what was added to that. The next query is the client's.
	ErrPlain = errors.New("the API server has to be sent the client's own query")
)

// longWatch is the shortest time that an API server draws for a watch whose
// client asks for none.
//
// Source: kube-apiserver --min-request-timeout.
const longWatch = 30 * time.Minute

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
	switch {
	case err != nil:
	case mediaType == "application/json":
		return jsonLines
	case mediaType == "application/vnd.kubernetes.protobuf":
		return protobufFrames
	}
	return noFormat
}

// Watch is one client's watch, over all API servers that serve it in turn. It is
// not safe for concurrent use.
//
// A resource version is safe to go on from if the client has every event up to
// it. The events of an initial state are in no order, so none is safe before
// that state is complete: client-go's reflector and RetryWatcher keep to the same
// rule.
type Watch struct {
	query     string // the client's
	bookmarks bool   // the client asked for them
	start     time.Time
	end       time.Time // zero: the API server decides
	expiring  bool      // see [Watch.Expiring]

	answered bool // by an API server, with a 200
	format   format
	last     uint64 // the client has every event up to it; 0: no such version is known
	live     bool   // the initial state is over, or there is none
	sent     bool   // the client has an event, or the beginning of one
	lost     bool   // it cannot go on elsewhere
	plain    bool   // no bookmarks are added to the query
	failed   bool   // an ERROR event was the last
	resumed  bool   // the present API server goes on after another's events
	first    bool   // it has sent no event yet
	unmarked bool   // the client waits for the bookmark that ends its initial state
	passed   int64  // bytes of the present answer that Pass is done with

	deletions int // that the client has of the last version
	repeats   int // of these, in the present answer, are still to come

	// Of the frame that is being read.
	inside       bool  // its beginning was passed on, or dropped
	left         int64 // bytes to come of a protobuf frame
	hidden       bool
	event        jsonEvent
	partialFrame partialFrame

	columns columns
	refusal []byte
}

// NewWatch returns the watch that a client begins now. accept is its Accept
// header. It returns nil for a watch that cannot be followed, in CBOR for one,
// and that goes to the API server as it is.
func NewWatch(rawQuery, accept string, now time.Time) *Watch {
	query, err := url.ParseQuery(rawQuery)
	if err != nil || strings.Contains(accept, "cbor") || query.Has("continue") {
		return nil
	}
	w := &Watch{query: rawQuery, bookmarks: isTrue(query, "allowWatchBookmarks"), start: now}
	if seconds, err := strconv.ParseInt(query.Get("timeoutSeconds"), 10, 32); err == nil && seconds > 0 {
		w.end = now.Add(time.Duration(seconds) * time.Second)
	}
	version := query.Get("resourceVersion")
	initial := isTrue(query, "sendInitialEvents")
	w.unmarked = initial && w.bookmarks
	switch {
	case initial, version == "" || version == "0":
		// Without an initial state, nobody knows where the watch began.
		w.live = query.Has("sendInitialEvents") && !initial
	default:
		w.last, w.live = versionOf([]byte(version)), true
		if w.last == 0 {
			return nil
		}
	}
	return w
}

// Query returns the query for the next API server. It reports false if the watch
// cannot go on: its time is over, or an event might be lost or doubled.
func (w *Watch) Query(now time.Time) (string, bool) {
	var without, pairs []string
	if !w.plain {
		without, pairs = []string{"allowWatchBookmarks"}, []string{"allowWatchBookmarks=true"}
	}
	if !w.answered {
		return rewrite(w.query, without, pairs...), true
	}
	if !w.Resumable() || !w.end.IsZero() && w.Over(now) {
		return "", false
	}
	if !w.end.IsZero() {
		left := int64((w.end.Sub(now) + time.Second - 1) / time.Second)
		without, pairs = append(without, "timeoutSeconds"), append(pairs, "timeoutSeconds="+strconv.FormatInt(left, 10))
	}
	if w.last > 0 && w.live { // else it is a watch-list that begins again
		// What belongs to an initial state is forbidden, or would bring another.
		without = append(without, "resourceVersion", "resourceVersionMatch", "sendInitialEvents")
		pairs = append(pairs, "resourceVersion="+strconv.FormatUint(w.last-uint64(min(w.repeated(), 1)), 10))
	}
	return rewrite(w.query, without, pairs...), true
}

// Plain has the next API server sent the client's own query. It reports false if that is
// what the last one was sent.
func (w *Watch) Plain() bool {
	if w.plain || w.bookmarks {
		return false
	}
	w.plain, w.answered = true, false
	return true
}

// Resumable reports whether the watch can go on after a whole frame, as long as its time is
// not over.
//
// A watch needs a version to go on from. Beginning again from the present state would miss the
// objects that came and went meanwhile, even if the client has no event yet.
//
// The exception is a watch-list (KEP-3157). It starts at the bookmark that ends its initial
// state, so it may begin again while the client has nothing. Between its first event and that
// bookmark it cannot go on: an answer from a version would lack the bookmark.
func (w *Watch) Resumable() bool {
	switch {
	case w.lost, w.failed:
		return false
	case w.unmarked:
		return !w.sent
	}
	return w.last > 0 && w.live
}

// Position returns how many bytes of the present answer were passed, and the version after
// which the events of another watch can follow them; 0: they cannot follow here.
func (w *Watch) Position() (version uint64, passed int64) {
	if w.lost || w.failed || w.unmarked || w.inside || !w.Whole() {
		return 0, w.passed
	}
	return w.last, w.passed
}

// Over reports whether a clean end of the API server's answer is the end of the
// watch: its time is over, or an ERROR event was the last.
func (w *Watch) Over(now time.Time) bool {
	if w.failed {
		return true
	}
	if w.end.IsZero() {
		return now.Sub(w.start) >= longWatch
	}
	return !now.Before(w.end.Add(-time.Second))
}

// Answer takes the headers of an API server's 200. It reports false if its events
// cannot follow those that the client has.
func (w *Watch) Answer(contentType, contentEncoding string) bool {
	format := formatOf(contentType, contentEncoding)
	if w.format != noFormat && format != w.format {
		return false
	}
	w.resumed, w.first = w.answered && w.live, true
	w.answered, w.format = true, format
	w.lost = w.lost || format == noFormat
	w.inside, w.passed, w.repeats, w.columns = false, 0, w.repeated(), columns{}
	w.partialFrame.resume()
	return true
}
