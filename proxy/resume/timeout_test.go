package resume_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

func TestWhatFollowsTheEndOfAWatchAtItsServer(t *testing.T) {
	const expired = `{"type":"ERROR","object":{"kind":"Status","code":410}}` + "\n"
	timesOut := endsAfter(40*time.Minute, lastChunk)
	restarts := endsAfter(5*time.Minute, lastChunk)
	tooOld := endsAfter(0, fmt.Sprintf("%x\r\n%s\r\n", len(expired), expired)+lastChunk)
	unauthorized := func(conn net.Conn) {
		_, _ = io.WriteString(conn, "HTTP/1.1 401 Unauthorized\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
	}
	always := func(first, then reaction) []reaction { return []reaction{first, then, then, then, then, then, then} }
	for name, c := range map[string]struct {
		script         []reaction
		query          string
		open           bool
		event, counted string
	}{
		"a timeout is not counted":            {script: always(timesOut, timesOut), open: true},
		"a restart of an old watch is":        {script: []reaction{timesOut, restarts, timesOut, timesOut}, open: true, counted: "resumed ended"},
		"too old after a timeout":             {script: always(timesOut, tooOld)},
		"too old after a restart":             {script: always(restarts, tooOld), event: `"code":410`, counted: "impossible ended"},
		"a renewal is authorized again":       {script: always(timesOut, forbid), event: `"code":403`},
		"kubectl is told of a 401":            {script: always(timesOut, unauthorized), event: `"code":401`},
		"an informer is not":                  {script: always(timesOut, unauthorized), query: "&allowWatchBookmarks=true"},
		"the client's own timeout ends it":    {script: []reaction{timesOut}, query: "&timeoutSeconds=2400"},
		"an end before that timeout is early": {script: always(timesOut, endsAfter(time.Hour, "")), query: "&timeoutSeconds=9000", open: true, counted: "resumed ended"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScripted(t, c.script...)
				counted := make(chan string, 10)
				testdaemon.Owner(s.Cluster).OnResumed = func(result, reason string, _ time.Duration) { counted <- result + " " + reason }
				h := proxy.NewHandler(proxy.Options{
					Name: "proxy", Registry: &accesscontrol.Registry{}, Observer: testdaemon.NoObserver{}, APIPrefix: "/", Cluster: s.Cluster,
				})
				ctx, cancel := context.WithTimeout(t.Context(), 90*time.Minute)
				defer cancel()
				w := httptest.NewRecorder()
				h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, testdaemon.AllPods+"?watch=1&resourceVersion=5"+c.query, nil))
				body := w.Body.String()
				if open := ctx.Err() != nil; open != c.open || (body == "") != (c.event == "") || !strings.Contains(body, c.event) {
					t.Errorf("open after 90 minutes: %t; the events are %q", open, body)
				}
				close(counted)
				if first := <-counted; first != c.counted || len(counted) > 0 {
					t.Errorf("counted %q and %d more, want %q", first, len(counted), c.counted)
				}
			})
		})
	}
}
