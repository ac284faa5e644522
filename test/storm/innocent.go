package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"time"
)

// innocent is a well-behaved client that checks its answers.
type innocent struct {
	storm *storm
	who   person
	door  door
	rng   *rand.Rand
}

// run sends one request after the other until the context ends.
func (c *innocent) run(ctx context.Context) {
	for ctx.Err() == nil {
		w, err := c.storm.dial(c.door)
		if err != nil {
			c.storm.find("an innocent client cannot connect", "%s to %s: %v", c.who.name, c.door.name, err)
			return
		}
		for range 1 + c.rng.IntN(60) {
			if ctx.Err() != nil || !c.exchange(w) || !c.storm.sleep(ctx, time.Duration(c.rng.IntN(10))*time.Millisecond) {
				break
			}
		}
		w.Close()
	}
}

// exchange sends one request and checks its answer. It reports whether the
// connection goes on.
func (c *innocent) exchange(w *wire) bool {
	e := c.plan(w.who(c.who), kind)
	framing, body := "\r\n", e.payload()
	switch {
	case e.method == "GET":
	case c.rng.IntN(2) == 0:
		framing = "Transfer-Encoding: chunked\r\n\r\n"
		body = chunked(body, c.rng, "", "")
	default:
		framing = fmt.Sprintf("Content-Length: %d\r\n\r\n", e.length)
	}
	begin := time.Now()
	_ = w.SetDeadline(begin.Add(waitLimit))
	_, err := io.WriteString(w, w.head(c.who, e, "configmaps")+"Content-Type: application/json\r\n"+framing+string(body))
	var resp *http.Response
	var text []byte
	if err == nil {
		resp, text, err = w.read(e.method)
	}
	if !c.answered(e, begin, resp, text, err) {
		return false
	}
	if w.rd.Buffered() > 0 {
		rest, _ := w.rd.Peek(w.rd.Buffered())
		c.storm.find("an innocent client got more than its answer", "%.200q after %v", rest, e)
		return false
	}
	return !resp.Close
}

// plan registers a request that the API server answers in one of the ways.
func (c *innocent) plan(who string, ways []*way) *entry {
	e := &entry{method: "GET", who: who, way: ways[c.rng.IntN(len(ways))], client: "innocent " + c.who.name + " at " + c.door.name}
	if c.rng.IntN(2) == 0 {
		e.method = []string{"POST", "PUT", "PATCH"}[c.rng.IntN(3)]
		e.length = int64(c.rng.IntN(3000))
		if c.rng.IntN(8) == 0 {
			e.length = int64(c.rng.IntN(600 << 10))
		}
	}
	return c.storm.ledger.add(e)
}

// answered checks how a request has ended, and reports whether its answer is complete.
func (c *innocent) answered(e *entry, begin time.Time, resp *http.Response, text []byte, err error) bool {
	c.storm.answers.Add(1)
	switch {
	case err != nil && resp != nil && !c.storm.weather.fair(begin) && !os.IsTimeout(err):
		// Bad weather may cut an answer off, but never lasts as long as a client waits.
		c.storm.count("innocent: answer cut off in bad weather")
		return false
	case err != nil:
		c.storm.find("an innocent client got no answer", "%v after %v: %v", err, time.Since(begin).Round(time.Millisecond), e)
		return false
	}
	c.judge(e, resp, text)
	return true
}

// judge compares an answer with the request.
func (c *innocent) judge(e *entry, resp *http.Response, text []byte) {
	wrong := func(what string, args ...any) {
		c.storm.find("an innocent client got a wrong answer", "%s: %d %.300s to %v", fmt.Sprintf(what, args...), resp.StatusCode, text, e)
	}
	audit := resp.Header["Audit-Id"]
	if resp.StatusCode >= 500 && isStatus(text) {
		// kuberelay's own, for want of an API server.
		c.storm.refused.Add(1)
		if resp.Header.Get("Retry-After") != "" && !e.repeat {
			c.storm.unprocessed(e)
		}
		return
	}
	var said echo
	if err := json.Unmarshal(text, &said); err != nil || resp.StatusCode != 200 {
		wrong("not what the API server says")
		return
	}
	switch {
	case said.ID != e.id || strings.ReplaceAll(said.Pad, e.id+" ", "") != "":
		wrong("that of another request")
	case said.Who != e.who:
		wrong("made as %q, not as %q", said.Who, e.who)
	case said.Length != e.length || said.Method != e.method:
		wrong("another request's length or method")
	case len(audit) != 1 || audit[0] != said.Audit || said.Audit == "":
		wrong("its Audit-Id is %q, its request's %q", audit, said.Audit)
	case e.done.Load() == 0:
		wrong("nobody carried it out")
	}
	c.storm.right.Add(1)
}
