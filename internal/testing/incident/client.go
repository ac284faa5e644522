package incident

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Collection is the path below which a [Client] works.
	Collection = "/api/v1/namespaces/default/configmaps"
	// Interval is the time between two requests of [Client.Run].
	Interval = 250 * time.Millisecond
	// NumberHeader numbers the requests, which also keeps watches from being shared.
	NumberHeader = "X-Incident-Request"
)

// Verbs are the values of [Client.Verb].
var Verbs = []string{"get", "list", "create", "watch"}

// Client sends requests of one verb, without retries.
type Client struct {
	HTTP             *http.Client
	URL, Token, Verb string
	Path             string // replaces [Collection]

	sent atomic.Int64
}

// Try sends a request, and reports whether it has got an object, or a watch's first event, within 2 s. It gives
// up after 5 s.
func (c *Client) Try(ctx context.Context) bool {
	method, url, body := http.MethodGet, c.URL+cmp.Or(c.Path, Collection), ""
	switch c.Verb {
	case "get":
		url += "/one"
	case "watch":
		url += "?watch=true&resourceVersion=1"
	case "create":
		method, body = http.MethodPost, `{"metadata":{"name":"one"}}`
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return false
	}
	r.Header.Set(NumberHeader, strconv.FormatInt(c.sent.Add(1), 10))
	if c.Token != "" {
		r.Header.Set("Authorization", "Bearer "+c.Token)
	}
	began := time.Now()
	resp, err := c.HTTP.Do(r)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	err = json.NewDecoder(resp.Body).Decode(new(struct{}))
	if c.Verb == "watch" {
		cancel()
	}
	_, _ = io.Copy(io.Discard, resp.Body) // so that the connection is reused
	return err == nil && resp.StatusCode/100 == 2 && time.Since(began) < 2*time.Second
}

// Run begins a request every [Interval] for a duration. The returned func waits for those requests, and counts
// the ones that have failed.
func (c *Client) Run(ctx context.Context, d time.Duration) (failures func() int) {
	var failed atomic.Int64
	var requests sync.WaitGroup
	tick := time.Tick(Interval)
	for range d / Interval {
		requests.Go(func() {
			if !c.Try(ctx) {
				failed.Add(1)
			}
		})
		<-tick
	}
	return func() int {
		requests.Wait()
		return int(failed.Load())
	}
}
