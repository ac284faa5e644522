package proxy

import (
	"net/http"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// Record is one finished request, for metrics and the access log.
type Record struct {
	Listener, Cluster string
	Client            string // the peer's address; empty on a Unix socket
	Method            string
	Path              string // decoded; without the query, which may hold secrets
	Target            target.Target
	Group, Resource   string   // limited to known values, for metric labels
	Code              int      // 0 if the client left before a response; see [StatusClientClosed]
	Upstream          string   // the last upstream that was tried
	Former            []string // the most recent upstreams that a stream used before that one
	SharedWatch       string   // the Audit-ID of the last shared watch that the client read from
	Attempts          int
	Bytes             int64 // the size of the API server's response body
	Duration          time.Duration
	AuditID           string
	UserAgent         string
	Err               error // why kuberelay responded itself, or why the response was cut short
	IsolatedError     bool  // Code is the 5xx of an invalid apply or of an unavailable APIService
	HostFailed        bool  // the upstream is a kuberelay host, and has marked the response as its own failure

	Caller      *accesscontrol.Caller // nil on a single listener
	CloseReason flight.CloseReason    // who ended the request early; empty if nobody did
	Refused     forward.Refused       // why the request was not sent although it was admitted
}

// Recorder records requests. Its methods are called on the requests'
// goroutines, many at a time, and must neither block nor keep a [Record].
type Recorder interface {
	// Begin and End are called at the start and the end of a request to a cluster. kind is "watch",
	// "log" or "upgrade" for a stream, and empty for a short request.
	Begin(cluster, kind string)
	End(kind string, r *Record)
	// Denied records a request that access control refused.
	Denied(r *http.Request, d accesscontrol.Denial)
}

// observer passes a listener's requests to its [Recorder] and its [Tracing].
type observer struct{ *Options }

func (o observer) Denied(r *http.Request, d accesscontrol.Denial) { o.Recorder.Denied(r, d) }

func (o observer) Begin(r *accesscontrol.Request) {
	o.Recorder.Begin(r.Cluster.Name, r.StreamKind())
	if o.Tracing != nil {
		r.Tracer = o.Tracing.begin(o.Listener, r)
	}
}

var records = sync.Pool{New: func() any { return new(Record) }}

func (o observer) End(r *accesscontrol.Request) {
	if s, ok := r.Tracer.(*spans); ok {
		s.end()
	}
	record := records.Get().(*Record)
	result := &r.Result
	*record = Record{
		Listener:    o.Listener,
		Cluster:     r.Cluster.Name,
		Client:      r.HTTP.RemoteAddr,
		Method:      r.HTTP.Method,
		Path:        r.Path,
		Target:      r.Target,
		Code:        result.Code,
		Upstream:    result.Upstream,
		Former:      result.Former,
		SharedWatch: result.SharedWatch,
		Attempts:    result.Attempts,
		Bytes:       result.Bytes,
		Duration:    r.Duration,
		AuditID:     r.AuditID,
		UserAgent:   r.HTTP.UserAgent(),
		Err:         result.Err(),
	}
	record.IsolatedError = result.IsolatedError
	record.HostFailed = result.HostFailed
	if r.Target.IsResource {
		record.Group, record.Resource = r.Cluster.Groups.Lookup(r.Target.Group, r.Target.Resource)
	}
	if r.Caller != nil {
		record.Caller = r.Caller
		record.CloseReason = r.ClosedBy
		record.Refused = result.Failure.Refused
	}
	o.Recorder.End(r.StreamKind(), record)
	*record = Record{}
	records.Put(record)
}
