package testdaemon

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// MarkHeader tells a test's own requests from those of the daemon at the fake
// API server.
const MarkHeader = "X-Mark"

// Seen returns the requests with a mark that reached the servers.
func (r *Relay) Seen(mark string) []fakeapi.Request {
	var all []fakeapi.Request
	for _, s := range r.Servers {
		all = append(all, s.Requests()...)
	}
	return slices.DeleteFunc(all, func(q fakeapi.Request) bool { return q.Header.Get(MarkHeader) != mark })
}

// One returns the only request with a mark that reached the servers.
func (r *Relay) One(mark string) fakeapi.Request {
	r.T.Helper()
	all := r.Seen(mark)
	if len(all) != 1 {
		r.T.Fatalf("%d requests with mark %q reached the server, want 1: %+v", len(all), mark, all)
	}
	return all[0]
}

// Reply is a response that was read whole.
type Reply struct {
	Code   int
	Header http.Header
	Body   string
	Err    error
}

// Do sends one request; a body makes it whatever method is given.
func (r *Relay) Do(method, path, body string, headers ...string) Reply {
	r.T.Helper()
	var reader io.Reader
	if body != "" {
		reader = struct{ io.Reader }{strings.NewReader(body)} // net/http cannot rewind it
	}
	req, err := http.NewRequestWithContext(r.T.Context(), method, r.URL+path, reader)
	if err != nil {
		r.T.Fatal(err)
	}
	if body != "" {
		req.ContentLength = int64(len(body))
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Add(headers[i], headers[i+1])
	}
	resp, err := r.Client.Do(req)
	if err != nil {
		return Reply{Err: err}
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return Reply{Code: resp.StatusCode, Header: resp.Header, Body: string(b), Err: err}
}

// Bound is the server that the sticky policy uses for this relay's client.
func (r *Relay) Bound() int {
	r.T.Helper()
	const path = "/api/v1/nodes/which"
	before := make([]int, len(r.Servers))
	for i, s := range r.Servers {
		before[i] = len(s.Requests("GET " + path))
	}
	r.Do("GET", path+"?resourceVersion=0", "") // only one server gets such a read, however late it is
	for i, s := range r.Servers {
		if len(s.Requests("GET "+path)) > before[i] {
			return i
		}
	}
	r.T.Fatal("the request reached no server")
	return -1
}

// Handle registers one handler sequence on every server.
func (r *Relay) Handle(pattern string, handlers ...http.Handler) {
	for _, s := range r.Servers {
		s.Handle(pattern, handlers...)
	}
}

// Received counts the requests that reached the servers, in all.
func (r *Relay) Received(pattern string) int {
	n := 0
	for _, s := range r.Servers {
		n += len(s.Requests(pattern))
	}
	return n
}

// ReadAll reads a response's body and closes it.
func ReadAll(t testing.TB, resp *http.Response) string {
	t.Helper()
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Arrived are the requests with a mark that reached any API server.
func (r *Shared) Arrived(mark string) []fakeapi.Request {
	all := r.Seen(mark)
	return append(all, slices.DeleteFunc(r.Other.Requests(), func(q fakeapi.Request) bool { return q.Header.Get(MarkHeader) != mark })...)
}

// MustArrive is like [Shared.Arrived], and fails the test if no request has arrived.
func (r *Shared) MustArrive(mark string) []fakeapi.Request {
	r.T.Helper()
	all := r.Arrived(mark)
	if len(all) == 0 {
		r.T.Errorf("no request with the mark %q has reached an API server", mark)
	}
	return all
}

// Get makes one request with a token and reads its answer.
func (r *Shared) Get(path, token string) error {
	req, err := http.NewRequestWithContext(r.T.Context(), http.MethodGet, r.URL+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := r.Client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %d", path, resp.StatusCode)
	}
	return nil
}
