package openwork

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/testread"
)

// Server is an API server that may have open work.
type Server struct {
	*testread.Server
	// Work has to last as long as Connections.
	Work        *State
	Connections interface{ CloseIdle() }
}

// Cluster is the cluster whose work is moved. An id is that of a [Server].
type Cluster interface {
	// Server returns nil if the cluster has no such server.
	Server(id string) *Server
	// References returns the other servers that are beyond doubt, and to which a server's load can go.
	References(id string) []*Server
	// OtherTakesStreams reports whether a server's streams could continue elsewhere at once.
	OtherTakesStreams(id string) bool
	// OnlyOlderBeside is [balancer.Pool.OnlyOlderBeside].
	OnlyOlderBeside(id string) bool
	// HasPassthrough reports whether a server has passthrough connections.
	HasPassthrough(id string) bool
	// HasStreams reports whether a server has those, or streams.
	HasStreams(id string) bool
	// Busy reports whether a server has either, or any other request.
	Busy(id string) bool
	// Noun returns what messages call a server.
	Noun() string
	// ProbePath returns the path of the regular probes.
	ProbePath() string
	// RunTask runs a task in the background, if the cluster is running. It recovers from the task's panics.
	RunTask(task func(context.Context))
}

// Health is the part of a [health.Group] that a [Mover] uses.
type Health interface {
	State(id string) health.State
	Status(id string) (s health.Status, ok bool)
	ProbeNow(id string)
}

// Tests is the part of a [testread.Tester] that a [Mover] uses.
type Tests interface {
	Testable(s *testread.Server, kind testread.Kind) bool
	PassesProbesPromptly(s *testread.Server) bool
	MayQueue(ctx context.Context, s *testread.Server) bool
	StorageFailures(s *testread.Server) (lastRead, everyTestSince time.Time)
}

// Hooks move or end one server's work, and return how much there was. The cluster's hooks of the same names
// describe them.
type Hooks struct {
	Abandon          func(id string) (requests int)
	MoveWatches      func(ctx context.Context, id string) (watches int)
	EndStale         func(ctx context.Context, id, why string) (streams int)
	ResetPassthrough func(ctx context.Context, id string) (connections int)
}
