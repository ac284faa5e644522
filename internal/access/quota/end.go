package quota

import (
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

var errExcess = &flight.EndedError{
	Reason:  flight.CloseLimit,
	Message: "client over its limit of watches (the limit applies to all hosts together); close some, or ask for a higher maxWatches in the client's limits or in defaultLimits",
}

// EndWatches returns the [Options].EndWatches for the requests of a registry. It spares followed
// logs, which count as watches, because their clients do not reopen them.
func EndWatches(registry *accesscontrol.Registry) func(map[string]int) {
	return func(excess map[string]int) {
		registry.Revoke(func(c *accesscontrol.Caller) error {
			if excess[c.Client.Name] <= 0 || c.Request.Info.Verb != "watch" {
				return nil
			}
			excess[c.Client.Name]--
			return errExcess
		})
	}
}
