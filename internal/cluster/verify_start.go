package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// startIdentityTimeout bounds the check of the servers' identities at start.
const startIdentityTimeout = 2 * time.Second

var identityCheckGuard = guard.At("cluster identity")

// CheckIdentity returns an error if configured servers turn out to belong to different clusters.
// Otherwise it records the responses as the servers' cluster identity checks. Servers
// that do not respond in time are checked later by their probes.
func (c *Cluster) CheckIdentity(ctx context.Context) error {
	if len(c.config.Load().Servers) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startIdentityTimeout)
	defer cancel()
	type response struct {
		*member
		check      *verify.Check
		uid        string // empty if the request has failed
		credential source.Identity
	}
	members := maps.Clone(c.members.all())
	maps.DeleteFunc(members, func(_ string, m *member) bool { return m.retained })
	responses := make(chan response, len(members))
	for _, m := range members {
		r := response{member: m, check: m.record.BeginRead(false)}
		identityCheckGuard.Go(func() { r.uid, _, r.credential = c.readUID(ctx, m) }, func() { responses <- r })
	}
	var succeeded []response
	for range members {
		switch r := <-responses; {
		case r.uid == "":
			continue // do not record the failure, or its Retry-After would delay the first probe's check
		case r.primary(): // put the kubeconfig's server first, so that the others are compared with it
			succeeded = slices.Insert(succeeded, 0, r)
		default:
			succeeded = append(succeeded, r)
		}
	}
	// A cached address may have been reassigned, and only a running process can correct the cache.
	named := slices.DeleteFunc(slices.Clone(succeeded), func(r response) bool { return !r.primary() && !r.configured() })
	for _, r := range named {
		if first := named[0]; r.uid != first.uid {
			return fmt.Errorf("cluster %q: servers %s and %s belong to different clusters "+
				"(the UIDs of their kube-system namespaces are %s and %s); configure API servers of one cluster only",
				c.name, first.url.Host, r.url.Host, first.uid, r.uid)
		}
	}
	for _, r := range succeeded {
		r.check.SetUID(r.uid, health.IdentityError{}, r.credential, time.Now())
		// If this fails, the first probe reports it.
		_ = c.finishCheck(r.member, r.check)
	}
	return nil
}
