package cluster

import (
	"context"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/openwork"
	"github.com/kuberelay/kuberelay/internal/cluster/testread"
)

// This file shows the cluster and its members to the test reads, and to the mover of open work.

// wireTests needs the pool and the health group.
func (c *Cluster) wireTests() {
	c.tests = testread.Tester{
		Cluster: testedCluster{c}, Breakers: c.pool, Health: c.group, OpenWork: &c.openWork, Rest: c.usage.gate,
	}
	c.openWork = openwork.Mover{
		Cluster: movingCluster{testedCluster{c}}, Health: c.group, Tests: &c.tests, Log: c.log,
		Hooks: openwork.Hooks{
			Abandon: c.hooks.Abandon, MoveWatches: c.hooks.MoveWatches,
			EndStale: c.hooks.EndStale, ResetPassthrough: c.hooks.ResetPassthrough,
		},
	}
}

// testServer returns nil for a nil member.
func (c *Cluster) testServer(m *member) *testread.Server {
	if m == nil {
		return nil
	}
	return &testread.Server{ID: m.upstream.ID, Key: m.key, State: m.tests, Member: testedMember{c, m}}
}

// workServer returns nil for a nil member.
func (c *Cluster) workServer(m *member) *openwork.Server {
	if m == nil {
		return nil
	}
	return &openwork.Server{Server: c.testServer(m), Work: &m.work, Connections: m.upstream}
}

// testedCluster implements [testread.Cluster].
type testedCluster struct{ c *Cluster }

func (t testedCluster) Server(id string) *testread.Server  { return t.c.testServer(t.c.member(id)) }
func (t testedCluster) HasStreams(id string) bool          { return t.c.hasStreams(id) }
func (t testedCluster) Busy(id string) bool                { return t.c.busy(id) }
func (t testedCluster) Repaired(id string)                 { t.c.repaired(id) }
func (t testedCluster) RunTask(task func(context.Context)) { t.c.tasks.run(task) }

func (t testedCluster) Servers() (all []*testread.Server) {
	for _, m := range t.c.members.all() {
		all = append(all, t.c.testServer(m))
	}
	return all
}

func (t testedCluster) References(id string) (others []*testread.Server) {
	for _, m := range t.c.referencesFor(id) {
		others = append(others, t.c.testServer(m))
	}
	return others
}

// movingCluster implements [openwork.Cluster].
type movingCluster struct{ testedCluster }

func (w movingCluster) Server(id string) *openwork.Server { return w.c.workServer(w.c.member(id)) }
func (w movingCluster) OtherTakesStreams(id string) bool  { return w.c.otherTakesStreams(id) }
func (w movingCluster) OnlyOlderBeside(id string) bool    { return w.c.pool.OnlyOlderBeside(id) }
func (w movingCluster) HasPassthrough(id string) bool     { return w.c.hasPassthrough(id) }
func (w movingCluster) Noun() string                      { return w.c.upstreamNoun() }
func (w movingCluster) ProbePath() string                 { return w.c.config.Load().HealthCheck.Path }

func (w movingCluster) References(id string) (others []*openwork.Server) {
	for _, m := range w.c.referencesFor(id) {
		others = append(others, w.c.workServer(m))
	}
	return others
}

// testedMember implements [testread.Member].
type testedMember struct {
	c *Cluster
	m *member
}

func (t testedMember) LastProbe() health.Result { return t.m.latestProbe() }
func (t testedMember) Version() health.Version  { return t.c.versionOf(t.m) }
func (t testedMember) Disconnect()              { t.c.prober.storage.Forget(t.m.upstream.ID) }

func (t testedMember) ProbeSent() time.Time {
	if sent := t.m.probeSent.Load(); sent != nil {
		return *sent
	}
	return time.Time{}
}

func (t testedMember) SameVersion(other testread.Member) bool {
	return t.c.sameVersion(t.m, other.(testedMember).m)
}

// Exempt is true for a kuberelay host, which tests its own servers. It is also true without a working credential,
// because the reads would reach nothing that they test.
func (t testedMember) Exempt() bool {
	return t.c.hosts.upstreams.Is(t.m.upstream.ID) || t.m.identity.CredentialFails()
}

func (t testedMember) HasCredential(ctx context.Context) (bool, error) {
	lease, err := t.c.kubeconfig.Lease(auth.Unattended(ctx))
	if err != nil || t.m.tls == nil {
		return false, err
	}
	return !lease.Authorization().IsEmpty() || lease.Certificate() != nil, nil
}

func (t testedMember) ReadUID(ctx context.Context) (uid string, failure health.IdentityError) {
	uid, failure, _ = t.c.readUID(ctx, t.m)
	return uid, failure
}

func (t testedMember) Get(ctx context.Context, target string) health.Result {
	return t.c.prober.storage.Probe(withProbeRequests(ctx, t.m), t.m.target(), target, false)
}

// dialForStorageRead is like dialForProbe, but the end of its connection does not end the address's verification.
func dialForStorageRead(ctx context.Context, _, _ string) (net.Conn, error) {
	return probeRequestsOf(ctx).member.dial(ctx)
}
