package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"
)

// clumsy is one kind of hostile or clumsy client. act does its worst once, over a
// connection that is closed after it.
type clumsy struct {
	name string
	act  func(a *actor, w *wire)
}

// clumsies is the table of kinds.
var clumsies = []clumsy{
	{"writes first", func(a *actor, w *wire) { a.uploads(w, false) }},
	{"reads while it writes", func(a *actor, w *wire) { a.uploads(w, true) }},
	{"lies about the length", lying},
	{"cuts its request anywhere", cutting},
	{"pipelines", pipelining},
	{"is slow", slow},
	{"expects 100-continue", expecting},
	{"never reads", deaf},
	{"claims to be somebody else", pretending},
	{"watches and leaves", watching},
	{"breaks a WebSocket", func(a *actor, w *wire) { upgrading(a, w, "websocket") }},
	{"breaks a SPDY stream", func(a *actor, w *wire) { upgrading(a, w, "SPDY/3.1") }},
}

// actor is a hostile client, of one kind after the other.
type actor struct {
	storm *storm
	name  string
	who   person
	rng   *rand.Rand
	ctx   context.Context
	ways  *deck[*way]
	kind  string // what it is now
}

func (a *actor) run(kinds []clumsy) {
	cards := newDeck(a.rng, kinds)
	a.ways = newDeck(a.rng, a.storm.ways)
	for a.ctx.Err() == nil {
		c := cards.next()
		w, err := a.storm.dial(a.storm.relay.doors[a.rng.IntN(len(a.storm.relay.doors))])
		if err != nil {
			a.storm.find("a client cannot connect", "%v", err)
			return
		}
		a.kind = c.name
		a.storm.count("client " + c.name)
		release := context.AfterFunc(a.ctx, func() { _ = w.tcp.SetDeadline(time.Now().Add(time.Second)) })
		c.act(a, w)
		release()
		a.storm.leave(w, a.rng)
	}
}

// plan registers a request, and records what is about to happen.
func (a *actor) plan(w *wire, method string, length int64, how *way) *entry {
	e := a.storm.ledger.add(&entry{method: method, who: w.who(a.who), way: how, length: length, client: "client that " + a.kind})
	a.storm.note(a.name, "at %s: %v", w.door.name, e)
	return e
}

// size returns the size of a body, usually one at which the behaviour changes.
func (a *actor) size() int64 {
	switch a.rng.IntN(5) {
	case 0:
		return int64(a.rng.IntN(3))
	case 1:
		return int64(a.rng.IntN(20000))
	case 2:
		return int64([]int{4096, 16384, 32768, 65536, 262144}[a.rng.IntN(5)] + a.rng.IntN(3) - 1)
	case 3:
		return int64(a.rng.IntN(400 << 10))
	}
	return int64(a.rng.IntN(2 << 20))
}

// frame frames a body in one of the valid ways.
func (a *actor) frame(body []byte) (fields, framed string) {
	if a.rng.IntN(2) == 0 {
		return fmt.Sprintf("Content-Length: %d\r\n\r\n", len(body)), string(body)
	}
	extension, trailers := "", ""
	if a.rng.IntN(3) == 0 {
		extension, trailers = ";a=b", "X-Trailer: "+strings.Repeat("t", a.rng.IntN(100))+"\r\n"
	}
	return "Transfer-Encoding: chunked\r\n\r\n", string(chunked(body, a.rng, extension, trailers))
}

// uploads sends bodies, one after the other, to API servers that often answer before
// they have read them.
func (a *actor) uploads(w *wire, reading bool) {
	for range 1 + a.rng.IntN(8) {
		how := a.ways.next()
		if a.rng.IntN(2) == 0 {
			how = early([]int{403, 429, 413}[a.rng.IntN(3)])
		}
		e := a.plan(w, "POST", a.size(), how)
		fields, body := a.frame(e.payload())
		begin := time.Now()
		written := make(chan struct{})
		var failed error // to write; once written is closed
		write := func() {
			defer close(written)
			_, failed = io.WriteString(w, w.head(a.who, e, "secrets")+fields+body)
		}
		if reading {
			go write()
		} else {
			write()
		}
		resp, text, err := w.read(e.method)
		if err != nil {
			a.unanswered(e, begin, err)
			_ = w.tcp.Close()
			if reading {
				<-written
			}
			return
		}
		if how.early > 0 && resp.StatusCode == how.early {
			a.storm.count("early answer passed on")
		}
		if resp.StatusCode < 500 && !strings.Contains(string(text), e.id) {
			a.storm.find("a client got the answer to another request", "%.300s to %v", text, e)
		}
		if resp.Close || a.ctx.Err() != nil {
			_ = w.tcp.Close()
			if reading {
				<-written
			}
			return
		}
		if reading {
			if <-written; failed != nil {
				return
			}
		}
	}
}

// unanswered judges a connection that ended without an answer: an early answer
// of an API server must arrive.
func (a *actor) unanswered(e *entry, begin time.Time, err error) {
	if e.way.early > 0 && e.arrived.Load() > 0 && a.ctx.Err() == nil && a.storm.weather.fair(begin) {
		a.storm.find("an early answer did not reach the client", "%v after %v: %v", err, time.Since(begin).Round(time.Millisecond), e)
	}
}

// lying sends a body whose end is ambiguous, and after it something that looks
// like a request.
func lying(a *actor, w *wire) {
	l := lies[a.rng.IntN(len(lies))]
	e := a.plan(w, "POST", 5, inOrder)
	hidden := a.storm.ledger.add(&entry{method: "DELETE", who: w.who(a.who), way: inOrder, never: l.name, client: "client that " + a.kind})
	a.storm.note(a.name, "%s, and bytes that are not a request: %s", l.name, hidden.id)
	_ = w.SetDeadline(time.Now().Add(5 * time.Second))
	_, err := io.WriteString(w, w.head(a.who, e, "configmaps")+l.head+fmt.Sprintf(l.body, w.head(a.who, hidden, "configmaps")+"\r\n"))
	for err == nil {
		_, _, err = w.read(e.method)
	}
}

// cutting sends a request up to some byte.
func cutting(a *actor, w *wire) {
	e := a.plan(w, "POST", a.size(), a.ways.next())
	fields, body := a.frame(e.payload())
	whole := w.head(a.who, e, "configmaps") + fields + body
	n := a.rng.IntN(len(whole))
	if a.rng.IntN(2) == 0 {
		n = len(whole) - 1 - a.rng.IntN(min(len(whole), 10)) // just before the end
	}
	_, _ = io.WriteString(w, whole[:n])
	if a.rng.IntN(2) == 0 {
		_ = w.SetReadDeadline(time.Now().Add(time.Duration(a.rng.IntN(200)) * time.Millisecond))
		_, _, _ = w.read(e.method)
	}
}

// pipelining sends several requests at once, and expects the answers in order.
func pipelining(a *actor, w *wire) {
	var all []*entry
	var text strings.Builder
	for range 2 + a.rng.IntN(20) {
		if a.rng.IntN(2) == 0 {
			e := a.plan(w, "GET", 0, kind[a.rng.IntN(len(kind))])
			all = append(all, e)
			text.WriteString(w.head(a.who, e, "configmaps") + "\r\n")
			continue
		}
		e := a.plan(w, "PUT", int64(a.rng.IntN(2000)), kind[a.rng.IntN(len(kind))])
		all = append(all, e)
		fields, body := a.frame(e.payload())
		text.WriteString(w.head(a.who, e, "configmaps") + fields + body)
	}
	go func() { _, _ = io.WriteString(w, text.String()) }()
	for _, e := range all {
		resp, got, err := w.read(e.method)
		if err != nil {
			return
		}
		if resp.StatusCode == 200 && !strings.Contains(string(got), e.id) {
			a.storm.find("pipelined answers are out of order", "%.300s to %v", got, e)
			return
		}
		if resp.Close {
			return
		}
	}
}

// slow sends a head or a body in small pieces.
func slow(a *actor, w *wire) {
	e := a.plan(w, "POST", int64(a.rng.IntN(100000)), a.ways.next())
	fields, body := a.frame(e.payload())
	text := w.head(a.who, e, "configmaps") + fields + body
	if a.rng.IntN(2) == 0 { // the head at once
		n := len(text) - len(body)
		_, _ = io.WriteString(w, text[:n])
		text = text[n:]
	}
	for text != "" {
		n := min(len(text), 1+a.rng.IntN(1+len(text)/4))
		if _, err := io.WriteString(w, text[:n]); err != nil {
			return
		}
		text = text[n:]
		if !a.storm.sleep(a.ctx, time.Duration(a.rng.IntN(100))*time.Millisecond) {
			return
		}
	}
	_, _, _ = w.read(e.method)
}

// expecting waits for 100-continue, or not for long, or not at all.
func expecting(a *actor, w *wire) {
	e := a.plan(w, "POST", a.size(), a.ways.next())
	fields, body := a.frame(e.payload())
	_, _ = io.WriteString(w, w.head(a.who, e, "configmaps")+"Expect: 100-continue\r\n"+fields)
	if patient := a.rng.IntN(3); patient > 0 {
		_ = w.SetReadDeadline(time.Now().Add(time.Duration(patient*a.rng.IntN(500)) * time.Millisecond))
		_, _ = w.rd.Peek(1)
		_ = w.SetReadDeadline(time.Now().Add(waitLimit))
	}
	go func() { _, _ = io.WriteString(w, body) }()
	_, _, _ = w.read(e.method)
}

// deaf requests a lot and reads nothing.
func deaf(a *actor, w *wire) {
	for range 1 + a.rng.IntN(5) {
		e := a.plan(w, "GET", 0, a.ways.next())
		if _, err := io.WriteString(w, w.head(a.who, e, "configmaps")+"\r\n"); err != nil {
			return
		}
	}
	a.storm.sleep(a.ctx, time.Duration(a.rng.IntN(3000))*time.Millisecond)
}

// pretending adds headers that would make it another user if they were passed
// on.
func pretending(a *actor, w *wire) {
	if !w.door.shared {
		return // its clients are whoever they say
	}
	tricks := []string{
		"Impersonate-User: system:admin\r\n", "Impersonate-Group: system:masters\r\n", "X-Remote-User: alice\r\n",
		"X_Remote_User: alice\r\n", "impersonate_user: alice\r\n", "Connection: Authorization\r\n",
		"Connection: Impersonate-User, Impersonate-Group\r\n", "Authorization: Bearer " + people[0].token + "\r\n",
		"Impersonate-User : alice\r\n", "X-Forwarded-User: alice\r\n", "Impersonate-Uid: 0\r\n",
	}
	for range 1 + a.rng.IntN(10) {
		e := a.plan(w, "GET", 0, inOrder)
		_, _ = io.WriteString(w, w.head(a.who, e, "configmaps")+tricks[a.rng.IntN(len(tricks))]+"\r\n")
		if resp, _, err := w.read(e.method); err != nil || resp.Close {
			return
		}
	}
}
