package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"
)

// distantServe is serve beside the cluster, a round trip away from its client.
const distantServe = "serve-distant"

const (
	largeSize  = 16 << 20 // four times client-go's window
	uploadSize = 1 << 20

	largeListPath = "/api/v1/namespaces/large/configmaps"
	statePath     = largeListPath + "?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
	logPath       = "/api/v1/namespaces/large/pods/p/log"
	uploadPath    = largeListPath + "/upload"
)

// The origin makes these only if a part asks for them.
var (
	largeList  = sync.OnceValue(func() []byte { return object("ConfigMapList", largeSize) })
	largeLog   = sync.OnceValue(func() []byte { return append(logLines(largeSize-1), '\n') })
	stampedLog = sync.OnceValue(func() (b []byte) {
		at := time.Now().UTC().Add(-time.Hour)
		for line := range bytes.Lines(largeLog()) {
			at = at.Add(time.Millisecond)
			b = append(at.AppendFormat(b, "2006-01-02T15:04:05.000000000Z "), line...)
		}
		return b
	})
	firstState = sync.OnceValue(func() (b []byte) {
		for pod := object("ConfigMap", 4<<10); len(b) < largeSize; {
			b = fmt.Appendf(b, `{"type":"ADDED","object":%s}`+"\n", pod)
		}
		return append(b, `{"type":"BOOKMARK","object":{"kind":"ConfigMap","apiVersion":"v1",`+
			`"metadata":{"resourceVersion":"1","annotations":{"k8s.io/initial-events-end":"true"}}}}`+"\n"...)
	})
)

// serveLarge answers the requests of the transfers. A watch and a followed log stay open.
func serveLarge(w http.ResponseWriter, r *http.Request) {
	query, body, contentType := r.URL.Query(), largeList, "application/json"
	switch {
	case r.Header.Get("Authorization") != "Bearer "+token:
		w.WriteHeader(http.StatusUnauthorized)
		return
	case r.Method == http.MethodPut:
		n, _ := io.Copy(io.Discard, r.Body) // the client checks the number
		fmt.Fprint(w, n)
		return
	case query.Has("watch"):
		body = firstState
	case query.Has("timestamps"):
		body, contentType = stampedLog, "text/plain"
	case r.URL.Path == logPath:
		body, contentType = largeLog, "text/plain"
	}
	w.Header().Set("Content-Type", contentType)
	_, _ = w.Write(body())
	if (query.Has("watch") || query.Has("follow")) && http.NewResponseController(w).Flush() == nil {
		<-r.Context().Done()
	}
}

// transfer is a request that is timed until the last byte of its answer.
type transfer struct {
	figure, method, path string
	upload               int
	answer               func() []byte
}

var transfers = []transfer{
	{"list ms", http.MethodGet, largeListPath, 0, largeList},
	{"initial events ms", http.MethodGet, statePath, 0, firstState},
	{"log ms", http.MethodGet, logPath, 0, largeLog},
	{"followed log ms", http.MethodGet, logPath + "?follow=true", 0, largeLog},
	writeOf("upload ms", uploadSize),
}

// pausedWrites each follow writePause without a request, as a person's commands do.
var pausedWrites = []transfer{writeOf("small write ms", smallSize), writeOf("large write ms", 200_000)}

const writePause = 1500 * time.Millisecond

func writeOf(figure string, size int) transfer {
	return transfer{figure, http.MethodPut, uploadPath, size, func() []byte { return fmt.Append(nil, size) }}
}

func distancePart() part {
	p := part{
		name: "distance", title: fmt.Sprintf("%d MiB down and %d MiB up, %v away", largeSize>>20, uploadSize>>20, roundTrip),
		proxies: []string{relay, multiplexed, distantServe, kubectl}, variants: true, leastRounds: 3,
		link: true, origins: environment.overLink, measure: measureDistance,
	}
	for i, t := range slices.Concat(transfers, pausedWrites) {
		p.figures = append(p.figures, t.figure)
		goal, most := 1.2, float64(recorded)
		if i >= len(transfers) {
			goal, most = 1.05, 1.15 // one more round trip exceeds it
		}
		for _, name := range []string{relay, multiplexed, distantServe} {
			p.limits = append(p.limits, limit{t.figure, name, over, kubectl, goal, most})
		}
	}
	p.published = p.figures
	return p
}

// startDistantServe moves the distance from behind serve to before it.
func (e environment) startDistantServe(ctx context.Context) (*proxy, error) {
	p, err := e.near.start(ctx, multiplexed)
	if err != nil {
		return nil, err
	}
	p.host, p.addr = p.addr, acrossLink(p.addr)
	return p, nil
}

// measureDistance returns the milliseconds of transfers and pausedWrites.
func measureDistance(ctx context.Context, _ environment, p *proxy) ([]float64, error) {
	c := p.caller()
	defer c.close()
	times, err := measureTransfers(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, t := range pausedWrites {
		pause(ctx, writePause)
		took, err := t.time(ctx, c)
		if err != nil {
			return nil, fmt.Errorf("write %d bytes after a pause: %w", t.upload, err)
		}
		times = append(times, took.Seconds()*1000)
	}
	return times, nil
}

// measureTransfers returns the milliseconds of each transfer.
func measureTransfers(ctx context.Context, c *caller) (times []float64, _ error) {
	for _, t := range transfers {
		took, err := t.best(ctx, c)
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", t.method, t.path, err)
		}
		times = append(times, took.Seconds()*1000)
	}
	return times, nil
}

// best returns the better of two tries. An untimed one comes first, because a new process may open one connection for
// its first request, and another for its second.
func (t transfer) best(ctx context.Context, c *caller) (time.Duration, error) {
	if _, err := t.time(ctx, c); err != nil {
		return 0, err
	}
	first, firstErr := t.time(ctx, c)
	second, err := t.time(ctx, c)
	return min(first, second), errors.Join(firstErr, err)
}

func (t transfer) time(ctx context.Context, c *caller) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	upload, want, got := []byte(nil), t.answer(), make([]byte, 64<<10)
	if t.upload > 0 {
		upload = object("ConfigMap", t.upload)
	}
	began := time.Now()
	body, err := c.open(ctx, t.method, t.path, upload)
	if err != nil {
		return 0, err
	}
	defer func() { _ = body.Close() }()
	for len(want) > 0 {
		n, err := io.ReadFull(body, got[:min(len(got), len(want))])
		if err != nil {
			return 0, err
		}
		if !bytes.Equal(got[:n], want[:n]) {
			return 0, fmt.Errorf("got %.100q, want %.100q", got[:n], want)
		}
		want = want[n:]
	}
	return time.Since(began), nil
}
