package proxy

import (
	"time"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// recording feeds metrics, the access log, and health.
type recording struct{}

func (recording) begin(x *exchange) *failure {
	x.h.o.Recorder.Begin(x.cluster.Name, x.streamKind())
	return nil
}

func (recording) attempt(*exchange) {}

func (recording) verdict(x *exchange, v verdict) {
	if v != verdictJoined {
		u := x.at.Value()
		x.cluster.attempted(u, doubt(x.mode, u, v), x.at.err, x.at.headers)
	}
}

func (recording) answered(*exchange) {}

// broken says nothing about a long-running request, whose end is often not the API
// server's doing, nor about an aggregated API.
func (recording) broken(x *exchange, err error) {
	if !x.longRunning && x.cluster.own(x.target) {
		u, v := x.at.Value(), deadlineOf(x, x.at.sent).excuse(verdictLost)
		x.cluster.observe(u, doubt(x.mode, u, v), err)
	}
}

func (recording) left(*exchange) {}

func (recording) end(x *exchange, r *Record) { x.h.o.Recorder.End(x.streamKind(), r) }

// note fills in the record of a finished request.
func note(x *exchange) {
	r := &x.record
	*r = Record{
		Listener:    x.h.o.Listener,
		Cluster:     x.cluster.Name,
		Client:      x.r.RemoteAddr,
		Method:      x.r.Method,
		Path:        x.decoded,
		Target:      x.target,
		Code:        x.result.code,
		Upstream:    r.Upstream,
		Former:      x.result.former,
		SharedWatch: r.SharedWatch,
		Attempts:    r.Attempts,
		Bytes:       x.result.bytes,
		Duration:    time.Since(x.start),
		AuditID:     x.auditID,
		UserAgent:   firstValue(x.r.Header, "User-Agent"),
		Err:         x.result.err(),
	}
	if x.target.IsResource {
		r.Group, r.Resource = x.cluster.Groups.Lookup(x.target.Group, x.target.Resource)
	}
	x.mode.record(x, r)
}

// attempted reports how an attempt has ended, and when its response headers came.
func (c *Cluster) attempted(u *upstream.Upstream, v verdict, err error, headers time.Duration) {
	c.observe(u, v, err)
	if f := c.Hooks.Attempt; f != nil {
		f(u.ID, v.outcome, headers)
	}
	if v == verdictMismatched {
		c.mismatched(u)
	}
}

// observe tells health what an attempt showed.
func (c *Cluster) observe(u *upstream.Upstream, v verdict, err error) {
	if v.observe == ObserveNothing || c.Hooks.Observe == nil {
		return
	}
	c.Hooks.Observe(u.ID, v.observe, err)
}
