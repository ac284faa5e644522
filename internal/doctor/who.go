package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
)

// Who describes a cluster and the users that credentials authenticate as there.
type Who struct {
	// Constrained is true if the cluster has constrained impersonation, which is on by default since Kubernetes 1.36.
	Constrained bool
	// Prober is the name of the kubeconfig's user.
	Prober string
	// Users are the names of the credentials' users.
	Users map[string]string
	// Problems say why a credential is not in Users.
	Problems map[string]error
}

// Ask looks up the users that credentials authenticate as at a cluster. The error says why the
// cluster cannot be asked. o.Config was read from o.File, which may be empty.
func Ask(ctx context.Context, o Options, cluster config.Cluster, credentials []string) (Who, error) {
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
	if err := checkMayRunPlugins(o.File, o.Config); err != nil {
		return Who{}, err
	}
	d := &doctor{options: o, now: time.Now}
	d.useCacheOf(o.Config)
	found, s := d.cluster(ctx, cluster)
	if s != nil {
		defer s.kubeconfig.Close()
	}
	if s == nil || len(s.responsive) == 0 {
		for _, f := range found {
			if f.Verdict == Failed {
				return Who{}, fmt.Errorf("%s: %s: %s", f.Of, f.Check, f.Text)
			}
		}
		return Who{}, errNoServer
	}
	w := Who{Users: make(map[string]string), Problems: make(map[string]error)}
	var err error
	if w.Constrained, err = s.constrained(ctx); err != nil {
		return Who{}, err
	}
	if s.lease != nil && credentialKind(s.lease) != "" {
		w.Prober, _ = s.whoami(ctx, nil) // without a name, the kubeconfig's user stays unknown
	}
	opened, broken := d.openCredentials(o.Config, map[string]*clusterState{cluster.Name: s})
	defer opened.close()
	for _, name := range credentials {
		w.Users[name], err = opened.user(ctx, s, name, broken[name])
		if err != nil {
			delete(w.Users, name)
			w.Problems[name] = err
		}
	}
	return w, nil
}

// user returns the user that a cluster authenticates a credential as.
func (o *credentialSet) user(ctx context.Context, s *clusterState, credential string, broken error) (string, error) {
	if broken != nil {
		return "", broken
	}
	ctx, cancel := context.WithTimeout(ctx, credentialTimeout)
	defer cancel()
	lease, err := o.live[credential].Lease(ctx)
	if err != nil {
		return "", err
	}
	name, err := s.authenticate(ctx, lease)
	if err == nil && name == "" {
		err = errors.New("the API server does not respond to a SelfSubjectReview")
	}
	return name, err
}

// constrained reports whether the cluster's version has constrained impersonation.
func (s *clusterState) constrained(ctx context.Context) (bool, error) {
	a, err := s.request(ctx, nil, http.MethodGet, "/version", nil)
	if err != nil {
		return false, err
	}
	return rbac.Constrained(a.code, a.body)
}
