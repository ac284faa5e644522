package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const eventSize = 1 << 10

// feed is what a watch selects. Its events follow from the clock: a version is the time at
// which the event is due, in microseconds since 1970. So all origins agree, a watch can
// begin at any version, and a client knows which event is next and how late it is.
type feed struct {
	id int
	// every is the time between events, and phase their offset, in microseconds. If every
	// is 0, the only event has the version 2.
	every, phase int64
}

// flood is the value of every with which events come as fast as they can be sent.
const flood = 1

const feedSelector = "id=%d,every=%d,phase=%d"

// after returns the version that follows another, or 0.
func (f feed) after(version int64) int64 {
	switch {
	case f.every > 0:
		return ((version-f.phase)/f.every+1)*f.every + f.phase
	case version < 2:
		return 2
	}
	return 0
}

// recent returns the version from which a watch gets one event at once.
func (f feed) recent() int64 {
	if f.every == 0 {
		return 1
	}
	return f.after(time.Now().UnixMicro()) - 2*f.every
}

func (f feed) path(from int64) string {
	return fmt.Sprintf("%s?watch=true&resourceVersion=%d&labelSelector=%s",
		collectionPath, from, url.QueryEscape(fmt.Sprintf(feedSelector, f.id, f.every, f.phase)))
}

var eventEnd = `"},"data":{"a":"` + strings.Repeat("x", eventSize) + "\"}}}\n"

func (f feed) appendEvent(b []byte, version int64) []byte {
	b = append(b, `{"type":"MODIFIED","object":{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"feed-`...)
	b = append(strconv.AppendInt(b, int64(f.id), 10), `","resourceVersion":"`...)
	return append(strconv.AppendInt(b, version, 10), eventEnd...)
}

// serveWatch sends the events of a feed when they are due.
func serveWatch(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Authorization") != "Bearer "+token {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	var f feed
	var version int64
	query := r.URL.Query()
	if _, err := fmt.Sscanf(query.Get("resourceVersion")+" "+query.Get("labelSelector"), "%d "+feedSelector, &version, &f.id, &f.every, &f.phase); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	var event []byte
	for http.NewResponseController(w).Flush() == nil {
		if version = f.after(version); version == 0 {
			<-r.Context().Done()
			return
		}
		if pause(r.Context(), time.Until(time.UnixMicro(version))); r.Context().Err() != nil {
			return
		}
		event = f.appendEvent(event[:0], version)
		for f.every == flood && len(event) < 30*eventSize { // a flush for each would slow the origin
			version = f.after(version)
			event = f.appendEvent(event, version)
		}
		_, _ = w.Write(event)
	}
}

// follow watches the feed and checks every event, until ctx or the watch ends. It calls
// got with the time at which the event was due. A clean end is io.EOF.
func (f feed) follow(ctx context.Context, c *caller, got func(due time.Time)) error {
	version := f.recent()
	body, err := c.open(ctx, http.MethodGet, f.path(version), nil)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	var want []byte
	for in := bufio.NewReader(body); ; {
		event, err := in.ReadSlice('\n')
		if errors.Is(err, io.EOF) && len(event) > 0 {
			return io.ErrUnexpectedEOF
		}
		if err != nil {
			return err
		}
		version = f.after(version)
		if want = f.appendEvent(want[:0], version); !bytes.Equal(event, want) {
			return fmt.Errorf("event %.150s, want %.150s", event, want)
		}
		got(time.UnixMicro(version))
	}
}

func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
