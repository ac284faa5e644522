package cluster

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestHostsWhileAGrantIsAddedAndWithdrawn(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		first, learned := all[0], all[1]
		granted := hosts.Report{Cluster: "prod", UID: "u"}
		serveReport(first, hosts.Report{}, all...)
		serveReport(learned, granted, all...)
		c := run(t, all[:1], func(o *Options) {
			o.Config.Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: time.Minute}
			o.Config.HealthCheck.Interval = 100 * time.Millisecond
		})
		await := func(id, state, reason string) {
			t.Helper()
			c.await(id+" is "+state+": "+reason, func() bool {
				c.group.ProbeNow(id)
				s, _ := c.group.Status(id)
				return s.State.String() == state && strings.Contains(s.Reason, reason)
			})
		}
		await(first.Addr, "READY", "no grant")
		await(learned.Addr, "DOWN", errUnnamedCluster.Error())

		serveReport(first, granted, all...)
		await(learned.Addr, "READY", "")

		serveReport(learned, hosts.Report{}, all...)
		await(learned.Addr, "MISCONFIGURED", `does not let this client use the cluster "prod"`)

		serveReport(first, hosts.Report{}, all...)
		await(learned.Addr, "READY", "no grant")
		err := c.verifyWrite(t.Context(), c.member(learned.Addr), nil, time.Now())
		if !errors.Is(err, hosts.ErrNoGrantAnywhere) {
			t.Errorf("a write without any grant: %v", err)
		}
	})
}
