package admin

import (
	"net/url"
	"strings"
	"time"
)

// Status is the document at /api/v1/status. Within v1, fields are only added;
// readers ignore unknown ones. Lists are never null; times are RFC 3339 in UTC,
// and left out if zero.
type Status struct {
	Version       string           `json:"version"`
	Node          string           `json:"node,omitempty"` // this instance's name among its peers
	StartedAt     time.Time        `json:"startedAt,omitzero"`
	UptimeSeconds int64            `json:"uptimeSeconds"`
	Draining      bool             `json:"draining,omitempty"` // the process is stopping
	Stalled       []StallStatus    `json:"stalled,omitempty"`  // parts of the process that are stuck
	Summary       string           `json:"summary,omitempty"`  // whether the clusters are served, and have failover; absent if an error may fail their requests
	Problems      []Problem        `json:"problems"`           // what the rest of the status shows to be wrong, the most severe first
	Clusters      []ClusterStatus  `json:"clusters"`
	Listeners     []ListenerStatus `json:"listeners"`
	InFlight      InFlightStatus   `json:"inFlight"`
	Traffic       *TrafficStatus   `json:"traffic,omitempty"`    // counts for each interval of the last five minutes, the oldest first; absent in the first five seconds
	AdminError    string           `json:"adminError,omitempty"` // why the admin address no longer serves; the control socket still does
	Files         []FileStatus     `json:"files,omitempty"`      // files and sockets that cannot be used; see also Audit

	Certificates []CertificateStatus `json:"certificates,omitempty"` // the certificates in use

	// Only kuberelay serve has the following.

	DrainedSince time.Time          `json:"drainedSince,omitzero"`  // when an operator drained this host
	Config       *ConfigStatus      `json:"config,omitempty"`       // absent without a configuration file
	Clients      []ClientStatus     `json:"clients"`                // the 1000 most active, and all revoked ones
	ClientsTotal int                `json:"clientsTotal,omitempty"` // including those that are not listed
	RevokedTotal int                `json:"revokedTotal,omitempty"` // how many of the clients are revoked
	Expiring     []ExpiringStatus   `json:"expiring,omitempty"`     // clients' credentials that are due: the first 1000
	Credentials  []CredentialStatus `json:"credentials"`
	Issuers      []IssuerStatus     `json:"issuers,omitempty"`
	Grants       []GrantStatus      `json:"grants"`                 // pending and active access requests
	Audit        *AuditStatus       `json:"audit,omitempty"`        // absent without an audit log
	StateLost    string             `json:"stateLost,omitempty"`    // why revocations may be lost, and what to do
	WebhookError string             `json:"webhookError,omitempty"` // why the webhook has not accepted the latest notification
	Shells       []ShellStatus      `json:"shells,omitempty"`       // running exec sessions: at most 1000, the oldest first; only for operators
	ShellsTotal  int                `json:"shellsTotal,omitempty"`  // including those that are not listed
	Recording    *RecordingStatus   `json:"recording,omitempty"`    // absent without recording.directory

	Redacted bool `json:"redacted,omitempty"` // reasons or exec sessions are left out, because the caller of the admin address is not known to be an operator

	// Suspended access has a list of its own, so that nobody who reads Grants takes it for active.

	SuspendedGrants []GrantStatus `json:"suspendedGrants,omitempty"` // approved access that this host's configuration does not permit now; its cluster and policy may be empty

	// Only a process with peers has the following.

	Peers          []PeerStatus  `json:"peers"`
	RemovedHosts   []RemovedHost `json:"removedHosts,omitempty"`   // the latest first
	Isolated       bool          `json:"isolated,omitempty"`       // this host cannot reach API servers that most peers can
	IsolatedReason string        `json:"isolatedReason,omitempty"` // a sentence that names these API servers
	GossipError    string        `json:"gossipError,omitempty"`    // why gossip is enabled but not running; it keeps trying
	GossipRemedy   string        `json:"gossipRemedy,omitempty"`   // what to do about GossipError
	AbsentPeers    []AbsentPeer  `json:"absentPeers,omitempty"`    // peers that cannot receive drains, revocations and approvals
	Relay          *RelayStatus  `json:"relay,omitempty"`          // absent without gossip.relay

	Decisions DecisionsStatus `json:"decisions,omitzero"` // revocations, drains, access requests and removals of hosts

	Events []Event `json:"events"` // the last 200, the latest first
}

// Problem is something that an operator should look at.
type Problem struct {
	Severity string `json:"severity"` // error if kuberelay status exits with 3 for it, warning if it does so with --strict, and otherwise notice
	Check    string `json:"check"`    // the name under which kuberelay doctor reports it
	Cause    string `json:"cause"`    // what is wrong; further lines have details
	Remedy   string `json:"remedy"`   // what to do
}

// StallStatus is a part of the process that is stuck, because of a bug in
// kuberelay or a hanging disk. A restart helps. The status of that part, and of
// parts that share a lock with it, may be out of date since then.
type StallStatus struct {
	What  string    `json:"what"` // the part, as in the metrics
	Part  string    `json:"part,omitempty"`
	Since time.Time `json:"since,omitzero"`
}

// Name is the part's name, for operators.
func (s StallStatus) Name() string {
	if s.Part == "" {
		return s.What
	}
	return s.What + " (" + s.Part + ")"
}

// ClusterStatus is one cluster with its upstreams.
type ClusterStatus struct {
	Name      string           `json:"name"`
	Ready     bool             `json:"ready"`            // it has a usable upstream
	Reason    string           `json:"reason,omitempty"` // why it is not ready
	Policy    string           `json:"policy,omitempty"` // the load balancing policy
	Upstreams []UpstreamStatus `json:"upstreams"`        // its API servers, or the kuberelay hosts that lead to it
	// Outage says why the requests of the cluster's clients are failing, even if it is ready. It is absent while
	// they are served, even if all health checks fail. Some reads may still succeed, and so may a local listener's clients.
	Outage string `json:"outage,omitempty"`
	// LatestRequests is served or failed if the latest requests decide whether there is an outage. It is absent while
	// the health checks decide.
	LatestRequests string `json:"latestRequests,omitempty"`
	// Failing is true if at least three of the latest 32 requests have failed, one of them in the last two minutes.
	Failing bool `json:"failing,omitempty"`
	// APIVersion is the version of the upstreams that get the requests while versions differ.
	APIVersion string `json:"apiVersion,omitempty"`
	// Failover says in a sentence between how many servers requests can fail over, or why there is
	// only one and what to do. It is empty until that is known, and while no server works.
	Failover string `json:"failover,omitempty"`
	// HasFailover says the same for programs. It is absent while Failover is empty.
	HasFailover *bool `json:"hasFailover,omitempty"`
	// FailoverLost is true if a server has failed, and at most one is usable. It is absent while Failover is empty.
	FailoverLost *bool `json:"failoverLost,omitempty"`
	// ViaHosts is true if the upstreams are kuberelay hosts instead of API servers.
	ViaHosts bool `json:"viaHosts,omitempty"`
}

// MixedVersions reports whether the upstreams serve the APIs of different versions.
func (c ClusterStatus) MixedVersions() bool {
	for _, u := range c.Upstreams {
		if u.APIVersion != "" && u.APIVersion != c.APIVersion {
			return true
		}
	}
	return false
}

// Where an upstream's address comes from.
const (
	SourceKubeconfig = "kubeconfig" // the kubeconfig's own server
	SourceFlag       = "flag"       // named with --servers
	SourceDiscovered = "discovered" // read from the cluster's EndpointSlices
)

// The values of [UpstreamStatus.State]. Package health defines their meaning.
const (
	StateReady         = "READY"
	StateSuspect       = "SUSPECT"
	StateDegraded      = "DEGRADED"
	StateDown          = "DOWN"
	StateMisconfigured = "MISCONFIGURED"
)

// UpstreamStatus is one API server of a cluster.
type UpstreamStatus struct {
	ID          string    `json:"id"`                 // host:port, as `kuberelay drain` and the metrics name it
	URL         string    `json:"url"`                // without user information
	Source      string    `json:"source"`             // kubeconfig, flag (also for servers in the file) or discovered
	State       string    `json:"state"`              // the health check result: READY, SUSPECT, DEGRADED, DOWN or MISCONFIGURED
	Since       time.Time `json:"since,omitzero"`     // when it entered that state
	Reason      string    `json:"reason,omitempty"`   // why it is in that state
	Cause       string    `json:"cause,omitempty"`    // the kind of reason, such as closed-port or host-drained; absent if nothing is wrong
	Breaker     string    `json:"breaker"`            // its circuit breaker: closed while requests succeed, open after failures, half-open during a trial
	Draining    bool      `json:"draining,omitempty"` // an operator has drained it
	InFlight    int64     `json:"inFlight"`           // requests in flight, excluding streams
	Streams     int64     `json:"streams"`            // watches, log follows, upgrades
	Clients     int       `json:"clients"`            // those that the sticky policy keeps there; each counts for five minutes after its last request
	Requests    uint64    `json:"requests"`           // clients' requests that were sent there since the start, including streams and retries
	Weight      float64   `json:"weight"`             // 1 for a full share of new requests, less during slow start
	LastProbe   time.Time `json:"lastProbe,omitzero"`
	LastError   string    `json:"lastError,omitempty"`  // why the last failed probe failed
	LastErrorAt time.Time `json:"lastErrorAt,omitzero"` // when that error occurred
	Latency     []float64 `json:"latency"`              // for each 5 s of the last five minutes, the oldest first: the 90th percentile of the time to first byte in milliseconds, or 0 without responses

	Name       string `json:"name,omitempty"`       // host:port of the DNS name of which ID is one of several addresses
	Unlisted   bool   `json:"unlisted,omitempty"`   // the DNS name or the cluster no longer lists this address
	Alias      bool   `json:"alias,omitempty"`      // it is a load balancer in front of other upstreams, or a second address of one
	Version    string `json:"version,omitempty"`    // as last read from /version, such as v1.34.3
	APIVersion string `json:"apiVersion,omitempty"` // the version whose API it serves, such as 1.34; older if it emulates one

	// HostLatency is a proxy's round-trip time to the cluster through this kuberelay host, in
	// milliseconds: the median of up to ten health checks. It is absent if unknown, and for an API server.
	HostLatency float64 `json:"hostLatency,omitempty"`

	// Through is the peer through which this host reaches the API server at URL. Such a route is
	// listed while it is in use, with the ID "HOST:PORT through PEER".
	Through string `json:"through,omitempty"`

	BreakerCause string `json:"breakerCause,omitempty"` // why its circuit breaker is open or half-open

	// Failing is present if it has repeatedly failed requests that another server has served. It has no
	// effect on the state.
	Failing *FailingStatus `json:"failing,omitempty"`
}

// FailingStatus says which requests an API server has failed.
type FailingStatus struct {
	Kind  string    `json:"kind"`           // such as "get secrets", or a path
	Code  int       `json:"code"`           // the HTTP status code
	Until time.Time `json:"until,omitzero"` // when this expires, unless the server fails again
}

// Runs formats the upstream's version for display, such as "v1.34.3" or "v1.34.3 (as 1.33)".
func (u UpstreamStatus) Runs() string {
	if u.APIVersion == "" || strings.HasPrefix(strings.TrimPrefix(u.Version, "v")+".", u.APIVersion+".") {
		return u.Version
	}
	return u.Version + " (as " + u.APIVersion + ")"
}

// ListenerStatus is one address that clients can connect to.
type ListenerStatus struct {
	Name    string `json:"name"`
	Address string `json:"address"` // the bound address, with the port in use
	Mode    string `json:"mode"`    // single, shared, passthrough or connect
	Cluster string `json:"cluster"` // the cluster that is served at /

	Identify []string `json:"identify,omitempty"` // a shared listener's authentication methods: uid, bearer, certificate, oidc
	TLS      bool     `json:"tls"`

	AdvertiseURL string `json:"advertiseURL,omitempty"` // where clients on other machines reach it
	Connections  int    `json:"connections,omitempty"`  // how many are open
}

// InFlightStatus counts what is in flight, in all clusters together.
type InFlightStatus struct {
	Requests int64 `json:"requests"` // requests in flight, excluding streams
	Watches  int64 `json:"watches"`
	Logs     int64 `json:"logs"`
	Upgrades int64 `json:"upgrades"`
}

// tidy returns the status in the form to publish: no null lists, times in UTC,
// and no passwords in URLs.
func (s Status) tidy() Status {
	s.StartedAt = s.StartedAt.UTC()
	s.Stalled = append([]StallStatus(nil), s.Stalled...)
	for i := range s.Stalled {
		s.Stalled[i].Since = s.Stalled[i].Since.UTC()
	}
	s.Problems = append([]Problem{}, s.Problems...)
	s.Listeners = append([]ListenerStatus{}, s.Listeners...)
	s.Clusters = append([]ClusterStatus{}, s.Clusters...)
	for i := range s.Clusters {
		upstreams := append([]UpstreamStatus{}, s.Clusters[i].Upstreams...)
		for j := range upstreams {
			u := &upstreams[j]
			u.URL = withoutUser(u.URL)
			u.Since = u.Since.UTC()
			u.LastProbe = u.LastProbe.UTC()
			u.LastErrorAt = u.LastErrorAt.UTC()
			u.Latency = append([]float64{}, u.Latency...)
		}
		s.Clusters[i].Upstreams = upstreams
	}
	s.Events = append([]Event{}, s.Events...)
	for i := range s.Events {
		s.Events[i].At = s.Events[i].At.UTC()
	}
	return s.tidyServe().tidyShells().tidyPeers()
}

func withoutUser(raw string) string {
	u, err := url.Parse(raw)
	if err != nil {
		return "" // a URL that cannot be parsed may contain a password
	}
	if u.User == nil {
		return raw
	}
	u.User = nil
	return u.String()
}
