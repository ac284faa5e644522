package testread

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// Server is an API server that may be tested.
type Server struct {
	ID  string
	Key string // equal for all routes to one server
	// State has to last as long as the server's circuit breaker.
	State *State
	Member
}

// Member is what the cluster knows about one server, and how it sends requests there.
type Member interface {
	// LastProbe returns the result of the latest probe that has ended.
	LastProbe() health.Result
	// ProbeSent returns the zero time unless a probe waits for its response.
	ProbeSent() time.Time
	// Version returns the version that was last read.
	Version() health.Version
	// SameVersion reports whether the balancer takes another member of the cluster for the same version.
	SameVersion(other Member) bool
	// Exempt reports whether the server must get no test reads.
	Exempt() bool

	// HasCredential reports whether Get would send a credential now.
	HasCredential(ctx context.Context) (bool, error)
	// ReadUID requests the cluster's UID over the probes' connection. It returns the UID or the failure.
	ReadUID(ctx context.Context) (uid string, failure health.IdentityError)
	// Get sends a GET over a connection that no probe uses, and reports to the [httptrace.ClientTrace] of ctx.
	Get(ctx context.Context, target string) health.Result
	// Disconnect closes the connection of Get.
	Disconnect()
}

// Cluster is the cluster whose servers are tested. An id is that of a [Server].
type Cluster interface {
	// Server returns nil if the cluster has no such server.
	Server(id string) *Server
	Servers() []*Server
	// References returns the other servers that are beyond doubt, and to which a server's load can go.
	References(id string) []*Server
	// HasStreams reports whether a server has streams or passthrough connections.
	HasStreams(id string) bool
	// Busy reports whether a server has those, or any other request.
	Busy(id string) bool
	// Repaired lets clients return to a server that has passed a test after a failed one.
	Repaired(id string)
	// RunTask runs a task in the background, if the cluster is running. It recovers from the task's panics.
	RunTask(task func(context.Context))
}

// Breakers is the part of a [balancer.Pool] that tests read and change.
type Breakers interface {
	Breaker(id string) (s balancer.BreakerState, ok bool)
	OpenBreaker(id, cause string)
	CloseBreaker(id string)
	HalfOpenResult(id string, ok bool)
}

// Health is the part of a [health.Group] that tests use.
type Health interface {
	State(id string) health.State
	HealthData(id string) silence.HealthData
	ProbeNow(id string)
}

// OpenWork is told of failed tests, after the server's breaker has opened.
type OpenWork interface {
	// OnLateRead is called if the test's last read has timed out.
	OnLateRead(id, cause string)
	// OnStorageFailure is called after a server has failed a storage test beside another. stayedWorse is true for a
	// repeated failure or a timeout.
	OnStorageFailure(s, other *Server, cause string, stayedWorse bool)
}
