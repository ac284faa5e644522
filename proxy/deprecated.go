package proxy

// This file keeps names that have moved, for programs that use them.

import (
	"net/url"

	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/target"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// CloseReason says who ended a request.
//
// Deprecated: Use [flight.CloseReason].
type CloseReason = flight.CloseReason

// The close reasons.
//
// Deprecated: Use the constants of package [flight].
const (
	CloseClient     = flight.CloseClient
	CloseUpstream   = flight.CloseUpstream
	CloseDown       = flight.CloseDown
	CloseShutdown   = flight.CloseShutdown
	CloseDrain      = flight.CloseDrain
	CloseRevoked    = flight.CloseRevoked
	CloseExpired    = flight.CloseExpired
	CloseRemoved    = flight.CloseRemoved
	CloseReload     = flight.CloseReload
	ClosePolicy     = flight.ClosePolicy
	CloseCredential = flight.CloseCredential
)

// EndedError is why kuberelay ended a request.
//
// Deprecated: Use [flight.EndedError].
type EndedError = flight.EndedError

// NewEndedError returns an error that ends requests. The text why is shown to clients.
//
// Deprecated: Use a [flight.EndedError] literal.
func NewEndedError(reason CloseReason, why string) *EndedError {
	return &EndedError{Reason: reason, Message: why}
}

// Target is what a request asks of the Kubernetes API.
//
// Deprecated: Use [target.Target].
type Target = target.Target

// ParseTarget returns the target of a method, a decoded path and a raw query.
//
// Deprecated: Use [target.Parse].
func ParseTarget(method, path, rawQuery string) Target { return target.Parse(method, path, rawQuery) }

// Upstream is one API server and the connections to it.
//
// Deprecated: Use [upstream.Upstream].
type Upstream = upstream.Upstream

// UpstreamOptions are the options of [NewUpstream].
//
// Deprecated: Use [upstream.Options].
type UpstreamOptions = upstream.Options

// NewUpstream returns an upstream without connections.
//
// Deprecated: Use [upstream.New].
func NewUpstream(o UpstreamOptions) *Upstream { return upstream.New(o) }

// HostPort returns the URL's host with its port, or with the scheme's default port.
//
// Deprecated: Use [upstream.HostPort].
func HostPort(u *url.URL) string { return upstream.HostPort(u) }
