package proxy

import "github.com/kuberelay/kuberelay/internal/proxy/forward"

// The clusters to which requests go.
type (
	// Cluster is what the data path needs to know about one cluster.
	Cluster = forward.Cluster
	// Credentials provide the current value of one credential.
	Credentials = forward.Credentials
	// Groups know which API groups a cluster serves.
	Groups = forward.Groups
	// Hooks report what the data path learns about a cluster.
	Hooks = forward.Hooks
	// Observation is what an attempt shows about its upstream's health.
	Observation = forward.Observation
	// ReadyServer is an API server that is READY.
	ReadyServer = forward.ReadyServer
	// Refused is why an admitted request was not sent.
	Refused = forward.Refused
)

// The values of [Observation].
const (
	ObserveNothing      = forward.ObserveNothing
	ObserveAlive        = forward.ObserveAlive
	ObservePass         = forward.ObservePass
	ObserveRefused      = forward.ObserveRefused
	ObserveReset        = forward.ObserveReset
	ObserveTimeout      = forward.ObserveTimeout
	ObserveShuttingDown = forward.ObserveShuttingDown
	ObserveCertificate  = forward.ObserveCertificate
	ObserveDoubt        = forward.ObserveDoubt
)

// The values of [Refused].
const (
	RefusedNot        = forward.RefusedNot
	RefusedCredential = forward.RefusedCredential
	RefusedAudit      = forward.RefusedAudit
	RefusedPolicy     = forward.RefusedPolicy
	RefusedRecording  = forward.RefusedRecording
)
