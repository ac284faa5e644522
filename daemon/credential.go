package daemon

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// credential is a configured credential in use.
type credential struct {
	config  auth.CredentialConfig
	live    *auth.Credential
	log     *zap.Logger
	metrics *admin.Metrics
	event   func(admin.Event)

	failing atomic.Bool // the last refresh failed

	cancel context.CancelFunc
	work   sync.WaitGroup
}

func (c *credential) refreshed(name, result string) {
	if failing := result != "ok"; c.failing.Swap(failing) != failing {
		text := "credential " + name + " obtained again"
		if failing {
			text = "credential " + name + " cannot be refreshed"
		}
		c.event(admin.Event{Kind: admin.EventCredential, Text: text})
	}
	c.metrics.CredentialRefresh(name, result)
}

func (c *credential) status() admin.CredentialStatus {
	s := admin.CredentialStatus{Name: c.config.Name}
	if at, fromFile := c.live.Expiry(); !at.IsZero() {
		s.ExpiresAt = at.Truncate(time.Second)
		s.FromFile = fromFile
	}
	err := c.live.Err()
	s.Unavailable = err != nil
	why := cause.None
	switch {
	case unavailable.ReasonOf(err) == unavailable.Unreadable:
		why = cause.CredentialUnreadable
	case err != nil && unavailable.ReasonOf(err) != unavailable.Expired:
		why = cause.CredentialNotFetched
	case c.failing.Load():
		why = cause.CredentialNotRenewed
	}
	s.Cause = string(why)
	s.Error = why.Text()
	return s
}

var credentialWatchGuard = guard.At("credential watch")

// start begins to watch the credential's files.
func (c *credential) start(ctx context.Context) {
	ctx, c.cancel = context.WithCancel(ctx)
	credentialWatchGuard.GoLoopIn(ctx, &c.work, func() {
		if err := c.live.Run(ctx); err != nil && ctx.Err() == nil {
			c.log.Error("credential watch ended", zap.String("credential", c.config.Name), zap.Error(err))
		}
	})
}

// close stops watching and refreshing. Leases that are in use stay valid until they expire.
func (c *credential) close() {
	if c.cancel != nil {
		c.cancel()
	}
	c.work.Wait()
	c.live.Close()
}

// credentialOf returns nil if a grant uses the kubeconfig's credential or the client's own.
func (g *generation) credentialOf(grant *config.Grant) *credential {
	c := g.credentials[grant.Credential]
	if grant.KubeconfigUser || c.config.Caller {
		return nil
	}
	return c
}

// unavailableCredential returns the credential that a request with a grant would lack, and why. For a service
// account token that has expired or was never requested, it may be the credential that requests the token. Otherwise an idle client's token
// would keep a host ready that serves nobody.
func (g *generation) unavailableCredential(grant *config.Grant) (*credential, error) {
	c := g.credentialOf(grant)
	for c != nil {
		if err := c.live.Err(); err != nil {
			return c, err
		}
		token := c.config.ServiceAccountToken
		expires, _ := c.live.Expiry()
		if token == nil || time.Now().Before(expires) {
			break
		}
		c = g.credentials[token.Credential]
	}
	return nil, nil
}

// dropTokensOf forgets the service account tokens that a cluster has issued, because its
// connection parameters have changed: they may lead to another cluster now.
func (g *generation) dropTokensOf(cluster string) {
	if g == nil {
		return // no token has been fetched yet
	}
	for _, c := range g.credentials {
		if c.config.ServiceAccountToken != nil && c.config.ServiceAccountToken.Cluster == cluster {
			c.live.Drop()
		}
	}
}

// post sends a POST to a cluster with the named credential. Service account tokens are requested
// this way.
func (g *generation) post(ctx context.Context, cluster, credential, path string, body []byte) (source.Answer, error) {
	on := g.cluster(cluster)
	with := g.credential(credential)
	switch {
	case on == nil:
		return source.Answer{}, fmt.Errorf("there is no cluster %q", cluster)
	case with == nil:
		return source.Answer{}, fmt.Errorf("there is no credential %q", credential)
	}
	return on.Route().Post(ctx, with.live, path, body)
}
