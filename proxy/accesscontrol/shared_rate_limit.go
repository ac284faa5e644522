package accesscontrol

import (
	"strconv"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// denyOverLimit refuses a request that exceeds the client's rate limit, or its limit of open requests. Such
// refusals share audit events from the first one on, by client or, if the client has people, by person.
func (in *incoming) denyOverLimit(client *Client, a localreply.Status) {
	n := in.auditSurplus(client.Surplus, a)
	if n > surplusCloseAfter {
		in.w.Header().Set("Connection", "close")
	}
	in.refuse(admin.DeniedLimit, a)
}

// limitKind says which of a client's limits a request counts against.
func limitKind(r *forward.Request) limit.Kind {
	switch r.StreamKind() {
	case "":
		return limit.Short
	case "upgrade":
		return limit.Upgrade
	}
	return limit.Watch
}

const (
	// surplusPeriod is the period for which a client's refused requests are combined into one audit
	// event.
	surplusPeriod = time.Second
	// surplusCloseAfter is how many requests may be refused in that period before the connection is
	// closed as well. Clients that obey Retry-After never reach this number.
	surplusCloseAfter = 10
)

var surplusRecordGuard = guard.At("record of a client over its limits")

// Surplus counts refused requests, such as those over a client's limits, and writes one audit event with their
// number for each second. The event describes the first request of that second, and is written when the second
// ends. A refusal costs the client almost nothing, so one event for each refusal would let the client fill the
// audit log. The zero value is ready to use.
type Surplus struct {
	mu    sync.Mutex // guards what follows
	n     int
	first audit.Event
	write func(*audit.Event)
	due   *time.Timer
}

// add counts a request, and returns how many were counted in the current period. The arguments
// event and write are used only for the period's first request.
func (s *Surplus) add(event func() audit.Event, write func(*audit.Event)) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.n == 0 {
		s.first = event() // if event panics, nothing is counted
		s.write = write
		s.due = surplusRecordGuard.After(surplusPeriod, s.Flush)
	}
	s.n++
	return s.n
}

// Flush writes the event of the requests counted so far, if there are any.
func (s *Surplus) Flush() {
	e, write := s.take()
	if write != nil {
		write(&e)
	}
}

func (s *Surplus) take() (e audit.Event, write func(*audit.Event)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.n == 0 {
		return e, nil
	}
	s.due.Stop()
	e = s.first
	write = s.write
	e.Timestamp = time.Now()
	e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationRequests, Value: strconv.Itoa(s.n)})
	s.n = 0
	s.first = audit.Event{}
	s.write = nil
	return e, write
}
