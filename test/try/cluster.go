package main

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// The two paths of the pods. The watch through kuberelay has the first to itself.
const (
	allPods     = "/api/v1/pods"
	defaultPods = "/api/v1/namespaces/default/pods"
)

// cluster is three API servers with the same pods.
type cluster struct {
	servers []*fakeapi.Server
	history *fakeapi.History
}

func newCluster(t testing.TB) *cluster {
	c := &cluster{history: fakeapi.NewHistory(t)}
	ca := &fakeapi.CA{Pair: pki.NewAuthority("demo", pki.Until(time.Now().AddDate(1, 0, 0)))} // or status warns of its expiry
	var addresses []string
	for range 3 {
		s := fakeapi.New(t, fakeapi.Options{CA: ca})
		c.history.Serve(s, allPods)
		c.servers, addresses = append(c.servers, s), append(addresses, s.Addr)
	}
	for _, s := range c.servers {
		c.history.Serve(s, defaultPods)
		s.SetEndpoints(addresses...)
	}
	return c
}

// podsPerDeath is the number of new pods between the deaths of two API servers.
const podsPerDeath = 3

// failOver adds pods, kills two servers in turn, and prints what both watches say of each pod.
// The first to die is the kubeconfig's server, and then the one that kuberelay uses.
func (c *cluster) failOver(ctx context.Context, every time.Duration, kubectl, kuberelay *watch, out io.Writer) {
	const row = "%-22s%-28s%s\n"
	fmt.Fprintf(out, row, "", "kubectl proxy", "kuberelay proxy")
	dead := 0
	for n := 1; ; n++ {
		pod := c.history.Happen("ADDED", fmt.Sprintf("web-%d", n))
		left, right := kubectl.await(ctx, pod), kuberelay.await(ctx, pod)
		if ctx.Err() != nil {
			return
		}
		fmt.Fprintf(out, row, "create pod "+pod.Name, left, right)
		select {
		case <-ctx.Done():
			return
		case <-time.After(every):
		}
		if n%podsPerDeath != 0 {
			continue
		}
		if n > podsPerDeath {
			fmt.Fprintf(out, "restart API server %d\n", dead+1)
			c.servers[dead].Up()
			if n > 2*podsPerDeath {
				return
			}
			dead = c.history.Serving() % len(c.servers) // the replicas of allPods come first
		}
		fmt.Fprintf(out, "kill API server %d\n", dead+1)
		c.servers[dead].Down()
	}
}
