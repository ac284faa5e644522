package resume

import (
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/proxy/forward"
)

// open sends a log's first request. Before that it reads the preceding lines, if they are needed to resume
// it: see [stream.Log.PrecedingQuery]. The log's heads are requested along with it: see [stream.Log.HeadQueries].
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
		l.Preceding(body, time.Now())
	}
	l.prefetchHeads()
	return l.source.Repeat(query)
}

func (l *followedLog) prefetchHeads() {
	if queries := l.HeadQueries(); queries != nil {
		l.source.PrefetchHeads(queries)
	}
}

// needsOwnQuery reports whether the first response has to be replaced with one to the client's own query. Unless
// the log starts at its head, that cannot wait for its first line, because the query then selects other lines.
func (l *followedLog) needsOwnQuery() bool {
	queries := l.HeadQueries()
	return queries != nil && !l.StartsAtHead() && l.Heads(l.source.Heads(queries)) != nil
}

// readHeads is called before any bytes are passed on. It reads the heads, if they are still needed.
func (l *followedLog) readHeads() error {
	for queries := l.HeadQueries(); queries != nil; queries = l.HeadQueries() {
		if err := l.Heads(l.source.Heads(queries)); err != nil {
			return err
		}
	}
	return nil
}
