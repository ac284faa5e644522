package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// watch is a client that watches pods. If its watch ends, it starts another at the next pod.
type watch struct {
	url     string
	version int           // of the last event
	body    io.Closer     // of the open watch
	events  *json.Decoder // nil if no watch is open
}

// await reads events up to that of the pod, and returns what the client has seen.
func (w *watch) await(ctx context.Context, pod fakeapi.PodEvent) string {
	if w.events == nil {
		if failure := w.open(ctx, pod.Version-1); failure != "" {
			return failure
		}
	}
	for late := 0; ; late++ {
		e, err := fakeapi.ReadPodEvent(w.events)
		if err != nil {
			_ = w.body.Close()
			w.events = nil
			return "the watch has ended"
		}
		w.version = e.Version
		switch {
		case e == pod && late > 0:
			return fmt.Sprintf("%s %s, and %d late", e.Type, e.Name, late)
		case e == pod:
			return e.Type + " " + e.Name
		}
	}
}

// open starts a watch after the last event, or after the given version if there was none.
// It returns why that has failed, or "".
func (w *watch) open(ctx context.Context, version int) (failure string) {
	if w.version == 0 {
		w.version = version
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s?watch=true&resourceVersion=%d", w.url, w.version), http.NoBody)
	if err != nil {
		return err.Error()
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err.Error()
	}
	if resp.StatusCode != http.StatusOK {
		_ = resp.Body.Close()
		return resp.Status
	}
	w.body, w.events = resp.Body, json.NewDecoder(resp.Body)
	return ""
}
