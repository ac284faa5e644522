package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/daemon/verify"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// startIdentityTimeout bounds the check of the servers' identities at start.
const startIdentityTimeout = 2 * time.Second

var comparing = guard.At("cluster identity")

// CheckIdentity returns an error if configured servers turn out to belong to different clusters.
// Otherwise their responses verify them. Servers that do not respond in time are
// checked later by their probes.
func (c *Cluster) CheckIdentity(ctx context.Context) error {
	if len(c.config.Load().Servers) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startIdentityTimeout)
	defer cancel()
	type answer struct {
		*member
		check *verify.Check
		uid   string // empty if it is not known
	}
	members := c.roster.all()
	answers := make(chan answer, len(members))
	for _, m := range members {
		a := answer{member: m, check: m.record.BeginRead(false)}
		comparing.Go(func() { a.uid, _ = c.readUID(ctx, m, a.check) }, func() { answers <- a })
	}
	var known []answer
	for range members {
		switch a := <-answers; {
		case a.uid == "":
		case a.own(): // put the kubeconfig's server first, so that the others are compared with it
			known = slices.Insert(known, 0, a)
		default:
			known = append(known, a)
		}
	}
	for _, a := range known {
		if first := known[0]; a.uid != first.uid {
			return fmt.Errorf("cluster %q: servers %s and %s belong to different clusters (the UIDs of their kube-system namespaces are %s and %s); configure API servers of one cluster only",
				c.name, first.url.Host, a.url.Host, first.uid, a.uid)
		}
	}
	for _, a := range known {
		// If this fails, the first probe reports it.
		_ = c.finishCheck(a.member, a.check)
	}
	return nil
}
