package forward

import (
	"net/http"
	"strings"
	"time"

	"go.uber.org/zap"
	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// Request is a client's request that its listener has allowed.
type Request struct {
	Writer http.ResponseWriter
	HTTP   *http.Request

	// What the client asks for.
	Start             time.Time
	AuditID           string
	Path, EscapedPath string // without the listener's prefix
	Target            target.Target
	Kind              balancer.Kind
	Protocol          string        // the protocol of an allowed upgrade; empty if there is no upgrade
	LongRunning       bool          // the response has no time limit
	Asked             hosts.Attempt // what a client that fails over between hosts has announced
	mayIgnoreDryRun   bool          // the write may take effect although it is a dry run
	sendDryRunOnce    bool          // see [Write.ReadBack]

	// Where the request goes, and by which rules. Only [Permit.Renew] and
	// [Reviewer.Review] change these.
	Cluster  *Cluster
	Listener *Listener
	Account  Account
	Permit   Permit
	Sender   Sender
	Reviewer Reviewer // nil if bodies are passed on unread
	Rules    ResponseRules

	// The parts that observe the request.
	Observer Observer
	Flight   Flight
	Tracer   Tracer // nil if tracing is off

	// State that changes while the request is forwarded.
	Resumable bool        // the request is a stream that another API server can continue
	Lease     *auth.Lease // nil until a lease was obtained
	Body      Body
	Result    Result

	responseBegun bool       // the client has its response headers, so further attempts continue a stream
	lostWrite     *lostWrite // the write that the request repeats, or whose object it reads; usually nil
	unblocker     *unblocker // set by [Request.UnblockOnEnd]
}

// Listener is what forwarding needs to know of a request's listener.
type Listener struct {
	Log *zap.Logger
	// AppendServerPath puts the path of the server's URL before the request's. A shared listener always does.
	AppendServerPath bool
	// KeepAlive is the TCP keep-alive period of upgraded connections. Zero keeps the default, and a
	// negative value disables keep-alives.
	KeepAlive time.Duration
	// AfterWrite may replace the result of a write that was sent. It is nil except under proxy and run.
	AfterWrite func(*Write)
	// ShouldReconnect reports whether a load balancer would send a cluster's clients to a better host. A failed
	// request then closes its connection gracefully. It may be nil, and must not block.
	ShouldReconnect func(cluster string) bool
}

// Classify derives the request's kind from its fields HTTP, Target and Cluster.
func (r *Request) Classify() {
	method := r.HTTP.Method
	r.Kind = r.Target.Kind(method, r.HTTP.URL.RawQuery, false)
	r.LongRunning = r.Target.LongRunning()
	// A write may take effect in spite of dryRun=All in its query. An aggregated API may not
	// know the parameter, and the API server ignores the query of a DELETE with a body.
	//
	// Source: k8s.io/apiserver, pkg/endpoints/handlers/delete.go.
	deleteWithBody := method == http.MethodDelete && r.HTTP.ContentLength != 0
	r.mayIgnoreDryRun = method != http.MethodGet && (deleteWithBody || r.MayBeAggregated())
	// Protocols are switched only at endpoints that support upgrades. Any endpoint of an aggregated
	// API may do so, as KubeVirt's console and vnc do.
	if protocol := UpgradeProtocol(r.HTTP); protocol != "" && (r.Target.Upgradable() || r.MayBeAggregated()) {
		r.UpgradeTo(protocol)
	}
}

// UpgradeTo lets the client switch to a protocol.
func (r *Request) UpgradeTo(protocol string) {
	r.Protocol = protocol
	r.Kind = balancer.Upgrade
	r.LongRunning = true
}

// WebSocket reports whether the request is an upgrade to WebSocket.
func (r *Request) WebSocket() bool { return strings.EqualFold(r.Protocol, "websocket") }

// MayBeAggregated reports whether an aggregated API server may serve the request's group. If
// kuberelay's credential may not list apiservices, that can be ruled out for only a few groups. It
// can never be ruled out for a group that has just appeared.
func (r *Request) MayBeAggregated() bool {
	return r.Target.Group != "" && !r.Cluster.Groups.Own(r.Target.Group, r.Target.Version)
}

// StreamKind returns the label under which a stream is counted, or "" for a short request.
func (r *Request) StreamKind() string {
	switch {
	case r.Protocol != "":
		return "upgrade"
	case r.Target.Verb == "watch":
		return "watch"
	case r.Kind == balancer.Watch:
		return "log"
	}
	return ""
}

func (r *Request) isGetOrHead() bool {
	return r.HTTP.Method == http.MethodGet || r.HTTP.Method == http.MethodHead
}

// isRead reports whether the request is a GET or HEAD that is not an upgrade.
func (r *Request) isRead() bool { return r.isGetOrHead() && r.Protocol == "" }

// safe reports whether the request may be processed twice.
func (r *Request) safe() bool {
	query := r.HTTP.URL.RawQuery
	if r.mayIgnoreDryRun || r.sendDryRunOnce {
		query = "" // a dry run then counts as a write
	}
	return r.Protocol == "" && r.Target.Safe(r.HTTP.Method, query)
}

// Debug logs a step of the request.
func (r *Request) Debug(msg string, fields ...zap.Field) {
	if ce := r.Listener.Log.Check(zap.DebugLevel, msg); ce != nil {
		ce.Write(append(fields, zap.String("cluster", r.Cluster.Name), zap.String("audit-id", r.AuditID))...)
	}
}

// UpgradeProtocol returns the protocol to which the client asks to switch, if it is one that the
// Kubernetes API uses: websocket or SPDY/3.1. Offers of other protocols, such as curl's offer of
// h2c, are ignored. So is any offer in HTTP/1.0 (RFC 9110, section 7.8).
func UpgradeProtocol(r *http.Request) string {
	if len(r.Header["Upgrade"]) == 0 || !r.ProtoAtLeast(1, 1) ||
		!httpguts.HeaderValuesContainsToken(r.Header["Connection"], "upgrade") {
		return ""
	}
	for _, offers := range r.Header["Upgrade"] {
		for offer := range strings.SplitSeq(offers, ",") {
			// Compare as package identify does. strings.EqualFold would treat some non-ASCII
			// letters as equal to ASCII letters.
			one := []string{strings.TrimSpace(offer)}
			if httpguts.HeaderValuesContainsToken(one, "websocket") ||
				httpguts.HeaderValuesContainsToken(one, "SPDY/3.1") {
				return one[0]
			}
		}
	}
	return ""
}

// firstValue is [http.Header.Get] for a name in canonical form.
func firstValue(h http.Header, name string) string {
	if values := h[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// NestsAPI reports whether a path may be that of an API below a gateway's path.
func NestsAPI(decoded string) bool {
	rest := strings.TrimPrefix(decoded, "/")
	return strings.Contains(rest, "/api/") || strings.Contains(rest, "/apis/")
}
