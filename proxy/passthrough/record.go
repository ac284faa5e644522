package passthrough

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// refusal is why a connection was not passed on.
type refusal struct {
	result string // the metric's label
	status int    // of the response to a CONNECT; 0: the connection is reset
	text   string
}

const passed = "passed"

var (
	notAllowed      = &refusal{"not_allowed", 0, "the client's address is not in allowedCIDRs"}
	addressFull     = &refusal{"address_limit", 0, "the client's address has reached maxConnectionsPerAddress"}
	listenerFull    = &refusal{"listener_limit", 0, "the listener has used its part of the file descriptors: raise their limit"}
	left            = &refusal{"left", 0, "the client left without a request"}
	headersLate     = &refusal{"malformed", http.StatusRequestTimeout, "the CONNECT did not arrive within 10s"}
	headersTooLarge = &refusal{"malformed", http.StatusRequestHeaderFieldsTooLarge, "the CONNECT is larger than 8 KiB"}
	malformed       = &refusal{"malformed", http.StatusBadRequest, "want CONNECT HOST:PORT HTTP/1.1, without TLS"}
	notConnect      = &refusal{"malformed", http.StatusMethodNotAllowed, "only CONNECT is served: use this address as the proxy-url for an https server"}
	notInPool       = &refusal{"not_in_pool", http.StatusForbidden, "the target is not an API server of this listener's cluster"}
	hostRemoved     = &refusal{"host_removed", http.StatusServiceUnavailable, "this host was removed from the installation: use another host"}
	noServer        = &refusal{"no_server", http.StatusServiceUnavailable, "no API server is usable"}
	loop            = &refusal{"loop", http.StatusLoopDetected, "kuberelay's own kubeconfig or HTTPS_PROXY leads to this listener: let it lead to the API servers"}
)

// Metrics holds the metrics of all passthrough and connect listeners.
type Metrics struct{ connections, bytes *prometheus.CounterVec }

// NewMetrics registers the metrics.
func NewMetrics(r prometheus.Registerer) *Metrics {
	counter := func(name, help, label string) *prometheus.CounterVec {
		return promauto.With(r).NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"listener", label})
	}
	return &Metrics{
		connections: counter("kuberelay_passthrough_connections_total", "Connections to passthrough and connect listeners, by result.", "result"),
		bytes:       counter("kuberelay_passthrough_bytes_total", "Bytes through passthrough and connect listeners.", "direction"),
	}
}

// Prepare creates a listener's series, so that the first refusal shows as an increase.
func (m *Metrics) Prepare(listener string) {
	m.of(listener)
	for _, r := range []*refusal{notAllowed, addressFull, listenerFull, left, malformed, notInPool, hostRemoved, noServer, loop} {
		m.connections.WithLabelValues(listener, r.result)
	}
}

type counters struct{ passed, toServer, toClient prometheus.Counter }

func (m *Metrics) of(listener string) counters {
	return counters{
		m.connections.WithLabelValues(listener, passed),
		m.bytes.WithLabelValues(listener, "to_server"), m.bytes.WithLabelValues(listener, "to_client"),
	}
}

// record reports a connection's end; refused is nil if it was passed on.
func (c *connection) record(refused *refusal) {
	s := c.settings
	log := c.server.log
	result := passed
	if refused != nil {
		result = refused.result
		s.Metrics.connections.WithLabelValues(s.Listener, result).Inc()
	}
	if refused != nil && refused != left { // load balancers check a port by connecting to it
		if _, due := c.server.refusals.Due(result+c.peer.String(), time.Now()); due {
			log.Warn("refused a connection", zap.String("listener", s.Listener), zap.Stringer("peer", c.peer),
				zap.String("target", c.target), zap.String("reason", refused.text))
		}
	}
	if !s.AccessLog {
		return
	}
	fields := []zap.Field{
		zap.String("listener", s.Listener), zap.Stringer("peer", c.from), zap.String("cluster", s.Cluster.Route.Name),
		zap.String("target", c.target), zap.String("upstream", c.upstream), zap.String("result", result),
		zap.Int64("to-server", c.toServer.Load()), zap.Int64("to-client", c.toClient.Load()),
		zap.Duration("duration", time.Since(c.began)),
	}
	if why := closeReason(context.Cause(c.ctx)); why != "" {
		fields = append(fields, zap.String("close-reason", string(why)))
	}
	log.Info("connection", fields...)
}

// closeReason says why kuberelay ended a connection; "" if one of its two ends did.
func closeReason(cause error) flight.CloseReason {
	ended, ok := errors.AsType[*flight.EndedError](cause)
	switch {
	case ok:
		return ended.Reason
	case errors.Is(cause, flight.ErrCut):
		return flight.CloseDown
	case errors.Is(cause, flight.ErrStopping):
		return flight.CloseShutdown
	}
	return ""
}
