//go:build slow && !race

package sim

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// errTooManyRequests does not count as an end, because client-go retries a 429 without telling its caller.
var errTooManyRequests = errors.New("429 Too Many Requests")

// streamRecord is what a [streamClient] has experienced.
type streamRecord struct {
	items         int           // events, lines or list items
	wrong         string        // describes the first that was lost, repeated or malformed
	ends          []string      // errors, and ends of streams
	longestPause  time.Duration // between two items
	lastItem      time.Time
	lastPause     time.Time // when the client had last been without an item for over a second
	lastFailedGet time.Time
}

// streamClient reads one kind of traffic. After an end or an error it continues as an informer does.
type streamClient struct {
	incident   *streamIncident
	http       *http.Client
	url, token string
	position   int // the last resource version, or the next page

	mu     sync.Mutex
	record streamRecord // guarded by mu
}

func startStreamClient(in *streamIncident) *streamClient {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority().pem)
	c := &streamClient{incident: in, url: in.front.url(), record: streamRecord{lastItem: time.Now()}}
	c.http = &http.Client{Transport: &http.Transport{ // with client-go's timeouts
		DialContext:         in.http.Transport.(*http.Transport).DialContext,
		TLSClientConfig:     &tls.Config{RootCAs: roots, ServerName: serverName},
		TLSHandshakeTimeout: 10 * time.Second,
		ForceAttemptHTTP2:   true,
		HTTP2:               &http.HTTP2Config{SendPingTimeout: 30 * time.Second, PingTimeout: 15 * time.Second},
	}}
	if in.listener != "proxy" {
		c.token = tokenOf(clientName(0))
	}
	if in.passesThrough() {
		c.url = "https://127.0.0.1:7443"
	}
	if in.traffic == "watch" {
		c.position = in.version()
	}
	in.opened.Go(c.keepReading)
	if in.company == "gets" {
		in.opened.Go(c.keepGetting)
	}
	return c
}

func (c *streamClient) keepReading() {
	for c.incident.ctx.Err() == nil {
		err := c.read()
		if err != nil && !errors.Is(err, errTooManyRequests) {
			c.update(func(r *streamRecord) { r.ends = append(r.ends, err.Error()) })
		}
		if err != nil {
			time.Sleep(time.Second)
		}
		time.Sleep(stageTick)
	}
}

func (c *streamClient) keepGetting() {
	for c.incident.ctx.Err() == nil {
		time.Sleep(incident.Interval)
		c.incident.opened.Go(func() {
			if !c.get(c.url+stageObject.target, c.token) {
				c.update(func(r *streamRecord) { r.lastFailedGet = time.Now() })
			}
		})
	}
}

// get reports whether a request succeeds within 2 s.
func (c *streamClient) get(url, token string) bool {
	ctx, cancel := context.WithTimeout(c.incident.ctx, 2*time.Second)
	defer cancel()
	err := c.readLines(ctx, url, token, func([]byte) error { return nil })
	return errors.Is(err, errCleanEnd)
}

// getDirectly is like get, but bypasses kuberelay.
func (c *streamClient) getDirectly(s *streamServer, target string) bool {
	return c.get(s.url()+target, probeToken)
}

var errCleanEnd = errors.New("the response ended cleanly")

// readLines passes each complete line of a response to handle, and returns why the response has ended.
func (c *streamClient) readLines(ctx context.Context, url, token string, handle func(line []byte) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.http.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusTooManyRequests {
		return errTooManyRequests
	}
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	body := bufio.NewReader(resp.Body)
	for {
		line, err := body.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return errCleanEnd
		}
		if err != nil {
			return err
		}
		err = handle(line)
		if err != nil {
			return err
		}
	}
}

// update records the current pause, applies a change, and returns the result.
func (c *streamClient) update(change func(*streamRecord)) streamRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	pause := time.Since(c.record.lastItem)
	c.record.longestPause = max(c.record.longestPause, pause)
	if pause > time.Second {
		c.record.lastPause = time.Now()
	}
	change(&c.record)
	return c.record
}

func (c *streamClient) snapshot() streamRecord { return c.update(func(*streamRecord) {}) }

// receive records an item, and compares it with the one that is due.
func (c *streamClient) receive(what string, got, want any) {
	c.update(func(r *streamRecord) {
		r.items++
		r.lastItem = time.Now()
		if got != want && r.wrong == "" {
			r.wrong = fmt.Sprintf("%s is %v, want %v", what, got, want)
		}
	})
}

func (r streamRecord) stale() bool { return r.longestPause > staleAfter }

func (r streamRecord) getsSucceed() bool { return time.Since(r.lastFailedGet) > 3*time.Second }
