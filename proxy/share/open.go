package share

import (
	"context"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

const (
	// authorizedFor is how long identical watches may begin without a request, after an API server has
	// accepted one of them. New watches may therefore use a removed permission for this long.
	authorizedFor = 10 * time.Second
	// responseTimeout is how long a client waits for the response to the feed's or another client's
	// request.
	responseTimeout = 750 * time.Millisecond
)

// Open begins the attempt that [Seat.Take] has prepared. joined is true if the client joined a feed
// and its request was not sent. The response's header then has no Audit-ID, and must not be
// changed.
//
// The body of a 200 may end with [ErrDetached]. The body has the methods Ready and OnReady, but
// lacks OnReady if the body of the API server's response lacks it.
func (s *Seat) Open(ctx context.Context, r *httpclient.Request, via Transport) (resp *http.Response, joined bool, err error) {
	if s.topic == nil {
		resp, err = via.Watch(ctx, r)
		return resp, false, err
	}
	defer func() {
		s.rejoin = 0
		s.behind = false
	}()
	f, check := s.acquireFeed(r, via)
	if f != nil {
		defer f.releaseAttempt(check)
		if !check && f.await(ctx) {
			if resp := s.join(ctx, f); resp != nil {
				return resp, true, nil
			}
		}
		if err := ctx.Err(); err != nil {
			return nil, false, err
		}
	}
	if resp, err = via.Watch(ctx, r); err == nil {
		s.handleResponse(ctx, r, via, resp)
	}
	return resp, false, err
}

// acquireFeed returns a feed that can serve the attempt from its beginning, or nil. It starts a
// feed if there are identical watches but no feed yet. check is true if the API server has to
// authorize the watch again. Other new watches then wait for the response to this attempt.
func (s *Seat) acquireFeed(r *httpclient.Request, via Transport) (f *feed, check bool) {
	t := s.topic
	after := s.span.after
	if after == 0 || s.behind || !t.hasIdentical() {
		return nil, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if f = t.feedAt(via); f == nil {
		if s.rejoin > 0 {
			after = min(after, s.rejoin)
		}
		f = t.start(r, via, after)
	}
	if _, fits := f.ring.find(after); !fits {
		return nil, false
	}
	f.users++
	if check = f.pending == nil && !f.recentlyAuthorized(); check {
		f.pending = make(chan struct{})
	}
	return f, check
}

// releaseAttempt undoes acquireFeed.
func (f *feed) releaseAttempt(checked bool) {
	var e effects
	f.topic.mu.Lock()
	defer f.topic.unlock(&e)
	if checked {
		f.finishPending()
	}
	f.release(&e)
}

// await waits for the response to the request in flight, if there is one. It returns false after
// responseTimeout, or if ctx ends.
func (f *feed) await(ctx context.Context) bool {
	f.topic.mu.Lock()
	pending := f.pending
	f.topic.mu.Unlock()
	if pending == nil {
		return true
	}
	limit := time.NewTimer(responseTimeout)
	defer limit.Stop()
	select {
	case <-pending:
		return true
	case <-limit.C:
	case <-ctx.Done():
	}
	return false
}

// join returns a response that reads from the feed, or nil if the feed cannot serve the attempt.
func (s *Seat) join(ctx context.Context, f *feed) *http.Response {
	var e effects
	s.topic.mu.Lock()
	defer s.topic.unlock(&e)
	next, fits := f.ring.find(s.span.after)
	if !fits || !f.recentlyAuthorized() {
		return nil
	}
	b := s.newBody(ctx)
	b.version = s.span.after
	b.attach(f, next, &e)
	return &http.Response{StatusCode: http.StatusOK, Header: f.header, ContentLength: -1, Body: b}
}

// handleResponse handles the response to the client's own request. The response shows whether the topic's identity
// still has permission to watch.
func (s *Seat) handleResponse(ctx context.Context, r *httpclient.Request, via Transport, resp *http.Response) {
	t := s.topic
	t.mu.Lock()
	defer t.mu.Unlock()
	if f := t.feedAt(via); f != nil && f.header != nil {
		switch resp.StatusCode {
		case http.StatusOK:
			f.accepted = time.Now()
		case http.StatusUnauthorized, http.StatusForbidden:
			f.accepted = time.Time{}
		}
	}
	if resp.StatusCode != http.StatusOK {
		return
	}
	b := s.newBody(ctx)
	b.directWatch = &directWatch{ReadCloser: resp.Body, via: via, contentType: resp.Header.Get("Content-Type")}
	if t.hasIdentical() {
		b.directWatch.request = &httpclient.Request{Target: r.Target, Host: r.Host, Header: r.Header, Client: r.Client}
	}
	if _, ok := resp.Body.(notifier); ok {
		resp.Body = b
	} else {
		resp.Body = blocking{b}
	}
}
