package verify

import (
	"errors"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// ErrLoop is wrapped by the error for an address that leads back to this process.
var ErrLoop = errors.New(hosts.LoopMessage)

// CauseOf returns the cause of an error of [Check.Finish].
func CauseOf(err error) cause.Cause {
	switch {
	case errors.Is(err, ErrOtherUID):
		return cause.OtherCluster
	case errors.Is(err, ErrOtherLevel):
		return cause.OtherPriorityLevel
	case errors.Is(err, ErrLoop):
		return cause.Loop
	case errors.Is(err, ErrNoGrant):
		return cause.NoGrant
	case errors.As(err, new(ForeignError)):
		return cause.Mislisted
	case errors.Is(err, ErrPrimaryHasNoGrant):
		return cause.PrimaryNoGrant
	case errors.Is(err, ErrAwaitingPrimary):
		return cause.AwaitsPrimary
	}
	return cause.Unverified
}
