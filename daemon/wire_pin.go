package daemon

import (
	"go.uber.org/zap"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/kube/pin"
)

// pinned returns the function through which a running cluster reads its kubeconfig. uid returns the
// cluster's UID, and is not called for the first load.
func (w wiring) pinned(c config.Cluster, uid func() string) func() (*rest.Config, error) {
	d := w.d
	if c.Connection.Load == nil {
		return nil // the cluster reports that
	}
	kept := pin.NewCluster(pin.Options{
		Load: c.Connection.Load, Follow: !c.Connection.Pinned, UID: uid,
		Dial: d.options.Dial, UserAgent: auth.UserAgent(d.options.Version), Log: d.log.With(zap.String("cluster", c.Name)),
	})
	return func() (*rest.Config, error) { return kept.Load(d.background) }
}
