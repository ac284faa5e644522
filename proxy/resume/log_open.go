package resume

import (
	"bytes"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// open sends a log's first request. Before that it reads the preceding lines, if they are needed to resume
// it: see [stream.Log.PrecedingQuery]. The log's head is requested just after it: see [stream.Log.HeadQueries].
func (l *followedLog) open(query string) *forward.Failure {
	preceding, needed := l.PrecedingQuery()
	if !needed {
		l.prefetchHeads()
		return l.source.Open(query, nil)
	}
	if f := l.source.Open(preceding, nil); f != nil {
		return f
	}
	if l.source.Response().StatusCode != http.StatusOK {
		l.source.Discard() // the client gets the response to its own request
	} else if body, err := l.readLastLines(forward.ResumeTimeout); err == nil {
		l.preceding = bytes.Clone(body[:min(len(body), stream.HeadBytes)])
		l.Preceding(body, time.Now()) // overwrites body
	}
	l.prefetchHeads()
	return l.source.Repeat(query)
}

func (l *followedLog) prefetchHeads() {
	if queries := l.HeadQueries(nil); queries != nil {
		l.source.PrefetchHeads(queries)
	}
}

// needsOwnQuery reports whether the first response has to be replaced with one to the client's own query. If the
// log skips lines, that cannot wait for its first line, because the query then skips that line too.
func (l *followedLog) needsOwnQuery() bool {
	return len(l.preceding) > 0 && l.readHeads(l.preceding) != nil
}

// readHeads is called with the first bytes, before they are passed on. It reads the heads that are still needed.
func (l *followedLog) readHeads(first []byte) error {
	for queries := l.HeadQueries(first); queries != nil; queries = l.HeadQueries(first) {
		if err := l.Heads(first, l.source.Heads(queries)); err != nil {
			return err
		}
	}
	return nil
}
