package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"sync"
	"time"
)

// multiplex shares HTTP/2 connections between innocent clients and one that resets its
// streams at all moments, until the context ends.
func (s *storm) multiplex(ctx context.Context, d door) {
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: s.authority.Pool(), ServerName: "localhost", MinVersion: tls.VersionTLS12},
		Protocols:       new(http.Protocols), DisableCompression: true,
	}
	transport.Protocols.SetHTTP2(true)
	var clients sync.WaitGroup
	for _, p := range []person{people[0], people[1], people[len(people)-1]} {
		c := &innocent{storm: s, who: p, door: d, rng: s.random("HTTP/2 " + p.name)}
		clients.Go(func() {
			for s.sleep(ctx, time.Duration(1+c.rng.IntN(40))*time.Millisecond) {
				if p == people[len(people)-1] {
					c.resetStream(ctx, transport)
				} else {
					c.exchangeStream(context.WithoutCancel(ctx), transport)
				}
			}
		})
	}
	clients.Wait()
	transport.CloseIdleConnections()
}

// exchangeStream sends one request and checks its answer.
func (c *innocent) exchangeStream(ctx context.Context, transport *http.Transport) {
	e, begin := c.plan(c.who.who, kind), time.Now()
	resp, text, err := c.stream(ctx, transport, e, "configmaps", waitLimit)
	c.storm.count("innocent: HTTP/2 stream")
	c.answered(e, begin, resp, text, err)
}

// resetStream gives up a watch, or a request that the API server may answer in any way.
func (c *innocent) resetStream(ctx context.Context, transport *http.Transport) {
	e, path := c.plan(c.who.who, c.storm.ways), "configmaps"
	if c.rng.IntN(4) == 0 {
		e, path = c.storm.ledger.add(&entry{method: "GET", who: e.who, way: watch, client: e.client}), path+"?watch=1"
	}
	if _, _, err := c.stream(ctx, transport, e, path, 100*time.Microsecond<<c.rng.IntN(12)); err != nil {
		c.storm.count("HTTP/2 stream reset")
	}
}

// stream sends a request, with or without its length, and reads the answer whole.
func (c *innocent) stream(ctx context.Context, transport *http.Transport, e *entry, path string, within time.Duration) (*http.Response, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, e.method, "https://"+c.door.address+"/api/v1/namespaces/"+e.id+"/"+path, bytes.NewReader(e.payload()))
	if err != nil {
		return nil, nil, err
	}
	if e.length > 0 && c.rng.IntN(2) == 0 {
		r.ContentLength = -1
	}
	r.Header.Set("Authorization", "Bearer "+c.who.token)
	resp, err := transport.RoundTrip(r)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp, text, err
}
