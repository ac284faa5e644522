package admin

import "time"

// Reasons of [Metrics.Denied] that exist from the start.
const (
	DeniedHost            = "host"
	DeniedPath            = "path"
	DeniedMethod          = "method"
	DeniedCrossSite       = "cross_site"      // a browser's request for a page from another site
	DeniedUnauthenticated = "unauthenticated" // no client, or not exactly one (401)
	DeniedRevoked         = "revoked"         // the client is revoked (401)
	DeniedForbidden       = "forbidden"       // no grant, or its policy does not allow it (403)
	DeniedImpersonation   = "impersonation"   // --as that the client may not use (403)
	DeniedMalformed       = "malformed"       // the request line or headers are malformed, ambiguous or too large (mostly 400)
	DeniedBadPath         = "bad_path"        // the path is not canonical (400)
	DeniedLimit           = "limit"           // over one of the client's limits (429)
	DeniedCredential      = "credential"      // the grant's credential cannot be obtained (503)
	DeniedAudit           = "audit"           // its audit event cannot be written (503)
	DeniedRecording       = "recording"       // an exec session that cannot be recorded (503)
	DeniedLoop            = "loop"            // kuberelay itself has sent it to the same cluster (508)
	DeniedHostRemoved     = "host_removed"    // an operator has removed this host (503)
)

var deniedReasons = []string{
	DeniedHost, DeniedPath, DeniedMethod, DeniedCrossSite, DeniedUnauthenticated, DeniedRevoked, DeniedForbidden,
	DeniedImpersonation, DeniedMalformed, DeniedBadPath, DeniedLimit,
	DeniedCredential, DeniedAudit, DeniedRecording, DeniedLoop, DeniedHostRemoved,
}

// Denied counts a request that kuberelay refused. The reason is one of the
// constants or another word fixed in the code.
func (m *Metrics) Denied(reason string) { m.deniedCache.get(reason).Inc() }

// Reasons of [Metrics.Retry] that exist from the start, for each cluster.
const (
	RetryConnect      = "connect"       // no connection: refused, unreachable, timed out
	RetryCertificate  = "certificate"   // the server's certificate does not verify
	RetryUnprocessed  = "unprocessed"   // REFUSED_STREAM or GOAWAY: the server did not process it
	RetryStale        = "stale"         // a kept-alive connection was closed at the same moment
	RetryNoResponse   = "no_response"   // sent, then the connection broke or the time ran out
	RetryShuttingDown = "shutting_down" // the server responds that it is stopping or has not started yet
	RetryInitializing = "initializing"  // its watch cache is not ready yet
	RetryUnavailable  = "unavailable"   // 502, 503 or 504
	RetryUnauthorized = "unauthorized"  // repeated with a refreshed credential
	retryLostWrite    = "lost_write"    // --retry-writes
	retryServerError  = "server_error"  // an error that another API server might not give
)

var retryReasons = []string{RetryConnect, RetryCertificate, RetryUnprocessed, RetryStale, RetryNoResponse,
	RetryShuttingDown, RetryInitializing, RetryUnavailable, RetryUnauthorized, retryLostWrite, retryServerError}

// Results of [Metrics.StreamResumed].
const (
	ResumeDone       = "resumed"    // it continued on another API server
	ResumeImpossible = "impossible" // an event or a line might have been lost or repeated
	ResumeFailed     = "failed"     // no API server was reached, or none could continue it
)

// Reasons of [Metrics.StreamResumed].
const (
	ResumeLost    = "lost"    // the connection broke
	ResumeDown    = "down"    // the API server was DOWN
	ResumeDrained = "drained" // an operator drained it, or its connection was replaced
	ResumeReload  = "reload"  // a reload replaced the credential, or changed how the cluster is reached
	ResumeEnded   = "ended"   // the API server ended the stream early, for example to shut down
	ResumeExpired = "expired" // the API server's watch history was too short
	ResumeShared  = "shared"  // a shared watch could no longer serve the stream
	ResumeUnread  = "unread"  // the client stopped reading, and the stream's buffer was needed
)

var (
	resumeResults = []string{ResumeDone, ResumeImpossible, ResumeFailed}
	resumeReasons = []string{
		ResumeLost, ResumeDown, ResumeDrained, ResumeReload, ResumeEnded, ResumeExpired, ResumeShared, ResumeUnread,
	}
)

// StreamResumed counts a stream that lost its API server. The result and reason
// must be constants above. gap is the time without an API server, which is only
// recorded if the stream continued.
func (m *Metrics) StreamResumed(cluster, result, reason string, gap time.Duration) {
	m.resumes.WithLabelValues(label(cluster), result, reason).Inc()
	if result == ResumeDone {
		m.gap.Observe(gap.Seconds())
		if reason != ResumeReload && reason != ResumeExpired && reason != ResumeShared && reason != ResumeUnread {
			m.failovers.Add(1)
		}
	}
}

// SharedWatches adjusts two gauges of a cluster: the number of shared watches, and the number of
// client watches that read from them.
func (m *Metrics) SharedWatches(cluster string, watches, clients int) {
	load := m.loadCache.get(cluster)
	load.sharedWatches.Add(float64(watches))
	load.sharedClients.Add(float64(clients))
}

// Results of [Metrics.Hedge].
const (
	HedgeWon    = "won"    // the second API server responded first
	HedgeLost   = "lost"   // the first one did
	HedgeDenied = "denied" // it was not sent to a second one: no budget was left, or no other was READY
)

var hedgeResults = []string{HedgeWon, HedgeLost, HedgeDenied}

// Hedge counts a slow read that was eligible for hedging. The result must be a constant above.
func (m *Metrics) Hedge(cluster, result string) {
	m.hedges.WithLabelValues(label(cluster), result).Inc()
	if result == HedgeWon {
		m.failovers.Add(1)
	}
}

// Retry counts a further attempt for a request. The reason is one of the
// constants or another word fixed in the code.
func (m *Metrics) Retry(cluster, reason string) {
	m.retryCache.get(cluster).get(reason).Inc()
	if reason != RetryStale && reason != RetryUnauthorized { // no fault of the API server
		m.failovers.Add(1)
	}
}

// Reasons of [Metrics.HostRefused].
const (
	HostCertificate = "certificate"
	HostCluster     = "cluster"
)

// HostRefused counts a probe that rejected another kuberelay host, for one of the reasons above.
func (m *Metrics) HostRefused(cluster, reason string) {
	m.hostsRefused.WithLabelValues(label(cluster), reason).Inc()
}
