package parity

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

const (
	configMaps = "/api/v1/namespaces/default/configmaps"
	pod        = "quiet"
	// requestTimeout is how long a client waits. It is generous, because the machine may be busy.
	requestTimeout = 30 * time.Second
)

// proxy is kubectl proxy or kuberelay proxy in its network, and a client of it.
type proxy struct {
	*network
	http *http.Client
}

func newProxy(n *network, program string) *proxy {
	socket := n.startProxy(program)
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}
	n.t.Cleanup(transport.CloseIdleConnections)
	return &proxy{n, &http.Client{Transport: transport}}
}

type request struct{ method, target, body string }

func read(target string) request { return request{http.MethodGet, target, ""} }

func (p *proxy) send(ctx context.Context, q request) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, q.method, "http://localhost"+q.target, strings.NewReader(q.body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	return p.http.Do(r)
}

// answer is what a request or a stream has come to.
type answer struct {
	code int
	body string
	err  error
	took time.Duration
}

func (a answer) succeeded() bool { return a.err == nil && a.code/100 == 2 }

func (a answer) String() string {
	took := a.took.Round(time.Millisecond)
	if a.err != nil {
		return fmt.Sprintf("%v after %v", a.err, took)
	}
	return fmt.Sprintf("%d after %v: %.400s", a.code, took, strings.Join(strings.Fields(a.body), " "))
}

func (p *proxy) ask(q request) answer {
	ctx, cancel := context.WithTimeout(p.t.Context(), requestTimeout)
	defer cancel()
	began := time.Now()
	resp, err := p.send(ctx, q)
	if err != nil {
		return answer{err: err, took: time.Since(began)}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return answer{resp.StatusCode, string(body), err, time.Since(began)}
}

// follow opens a stream, which succeeds when it brings a line with the word. The func waits for that.
func (p *proxy) follow(target, word string) (result func() answer) {
	ctx, cancel := context.WithCancelCause(p.t.Context())
	ended := make(chan answer, 1)
	go func() {
		var a answer
		defer func(began time.Time) { a.took = time.Since(began); ended <- a }(time.Now())
		var resp *http.Response
		if resp, a.err = p.send(ctx, read(target)); a.err != nil {
			return
		}
		defer resp.Body.Close()
		lines := bufio.NewScanner(resp.Body)
		for a.code = resp.StatusCode; lines.Scan(); {
			if a.body = lines.Text(); strings.Contains(a.body, word) {
				return
			}
		}
		if a.code == http.StatusOK {
			a.err = fmt.Errorf("%w, with the last line %.200q", cmp.Or(lines.Err(), io.EOF), a.body)
		}
	}()
	return func() answer {
		defer cancel(nil)
		defer time.AfterFunc(requestTimeout/2, func() { cancel(errors.New("the line has not come")) }).Stop()
		return <-ended
	}
}
