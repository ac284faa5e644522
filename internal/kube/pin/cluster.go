package pin

import (
	"cmp"
	"context"
	"errors"
	"net"

	"go.uber.org/zap"
	"k8s.io/client-go/rest"
)

// Options are what a [Cluster] is built from. Only Resting, Dial and UserAgent may be left out.
type Options struct {
	// Load reads the kubeconfig again; see config.Connection.
	Load func() (*rest.Config, error)
	// Follow accepts every changed kubeconfig, and only logs that it may lead to another cluster.
	Follow bool
	// UID returns the UID of the cluster's kube-system namespace; "" if it is not known.
	UID func() string
	// Resting reports whether the cluster is in idle mode. No identity check is made then, because it may
	// run an exec plugin.
	Resting func() bool
	// Dial opens TCP connections. Default: a net.Dialer.
	Dial      func(ctx context.Context, network, address string) (net.Conn, error)
	UserAgent string
	Log       *zap.Logger
}

// Cluster pins the cluster that a kubeconfig pointed to when it was first loaded.
type Cluster struct {
	options       Options
	inUse         *kubeconfig    // nil before the first load
	uid           string         // the cluster's last known UID
	identityCheck *identityCheck // for the last rejected kubeconfig; may be nil
	warned        string         // what the last warning was about; "" while the kubeconfig is used
}

// NewCluster returns a Cluster that has loaded nothing yet.
func NewCluster(o Options) *Cluster { return &Cluster{options: o} }

// Load reads the kubeconfig again, and returns it if it leads to the same cluster. That may take a
// request to the kubeconfig's server, and a run of its exec plugin; ctx ends both. Otherwise Load
// warns once and returns an error, and the caller goes on with the previous result.
//
// Calls must not overlap. After an error, call Load again about every second, because an unresponsive
// server is retried only during a call.
func (c *Cluster) Load(ctx context.Context) (*rest.Config, error) {
	config, err := c.options.Load()
	if elsewhere, ok := errors.AsType[*elsewhereError](err); ok && c.inUse != nil {
		return nil, c.stay(elsewhere.reason, elsewhere)
	}
	if err != nil {
		return nil, err
	}
	next, err := describe(ctx, config, c.options.UserAgent)
	if err != nil {
		return nil, err
	}
	if c.inUse != nil && !c.options.Follow {
		c.uid = cmp.Or(c.options.UID(), c.uid) // keep the last UID: reading it again after a renewal may fail
	}
	switch {
	case c.inUse == nil || c.inUse.sameServer(next):
		// The server has not changed, so there is nothing to verify.
	case c.options.Follow:
		c.options.Log.Warn("the cluster's kubeconfig names another server or CA; requests go there from now on",
			zap.Stringer("server", next.endpoint.URL), zap.Stringer("previous", c.inUse.endpoint.URL))
	default:
		if reason := c.mismatch(ctx, next); reason != "" {
			return nil, c.stay(next.endpoint.Origin, &elsewhereError{reason, []string{config.BearerTokenFile}})
		}
	}
	c.inUse = next
	c.identityCheck = nil
	c.warned = ""
	return rest.CopyConfig(next.config), nil
}

// stay returns err, and warns unless the last warning had the same subject.
func (c *Cluster) stay(subject string, err *elsewhereError) error {
	if c.warned != subject {
		c.warned = subject
		err.warn(c.options.Log, c.inUse.endpoint.URL.String())
	}
	return err
}

// mismatch returns why a kubeconfig with another server or CA may lead to another cluster; "" if
// its server is verified to belong to the same cluster.
func (c *Cluster) mismatch(ctx context.Context, next *kubeconfig) string {
	inUse := c.inUse
	uid := c.uid
	server := next.endpoint.URL.String()
	// Only the cluster that issued a token or a certificate accepts it. But clusters can share static
	// credentials, so an accepted credential identifies the cluster only if the URL is unchanged.
	byCredential := inUse.sameURL(next) && inUse.sameCredential(next)
	switch {
	case inUse.verifies() && !next.verifies():
		return "it names " + server + " without verifying its certificate"
	case inUse.sameToken(next) && inUse.endpoint.URL.Host != next.endpoint.URL.Host && !inUse.sharesCA(next):
		// An identity check would send this cluster's token to an untrusted server.
		return "it names " + server + " with another CA"
	case uid == "" && !byCredential:
		return "its server (" + server + ") or CA has changed, and the UID of kube-system, which would identify the cluster, is not known"
	case c.options.Resting != nil && c.options.Resting():
		return "it names " + server + ", which is asked for its cluster after the next request"
	}
	if c.identityCheck == nil || !c.identityCheck.about.equal(next) {
		c.identityCheck = &identityCheck{about: next}
	}
	a := c.identityCheck.result(ctx, &c.options)
	switch {
	case a.err != nil:
		return "it names " + server + ", which has not shown that it is the same cluster: " + a.err.Error()
	case a.uid != "" && uid != "" && a.uid != uid:
		return "it names " + server + ", which is another cluster"
	case a.uid == uid && uid != "", byCredential:
		return ""
	}
	return "it names " + server + ", which does not show the UID of kube-system to the kubeconfig's user"
}
