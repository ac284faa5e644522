package setupcmd

import (
	"errors"
	"fmt"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/doctor"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
)

// binder determines the subjects of role bindings.
type binder struct {
	config  *config.Configuration
	cluster config.Cluster
	given   [2]*rbac.Subject // from --subject and --probe-subject
	who     doctor.Who
}

// unknown returns the credentials whose user names must be looked up in the cluster.
func (b *binder) unknown(roles []rbac.Role) (names []string, err error) {
	credentials := 0
	for _, r := range roles {
		if r.Credential == "" {
			continue
		}
		credentials++
		if _, known := b.account(r.Credential); !known && b.given[0] == nil {
			names = append(names, r.Credential)
		}
	}
	if credentials > 1 && b.given[0] != nil {
		return nil, fmt.Errorf("--subject is for one credential, and cluster %s is called with %d: choose one with --credential",
			b.cluster.Name, credentials)
	}
	return names, nil
}

// account returns the service account of a serviceAccountToken credential for this cluster.
func (b *binder) account(credential string) (rbac.Subject, bool) {
	for i := range b.config.Credentials {
		c := &b.config.Credentials[i]
		if t := c.ServiceAccountToken; c.Name == credential && t != nil && t.Cluster == b.cluster.Name {
			return rbac.Subject{Kind: "ServiceAccount", Namespace: t.Namespace, Name: t.ServiceAccount}, true
		}
	}
	return rbac.Subject{}, false
}

// subject returns the subject for a credential's role, or for the role of the kubeconfig's user if
// credential is empty. lookupErr is the error from querying the cluster, if any.
func (b *binder) subject(credential string, lookupErr error) (rbac.Subject, error) {
	if credential == "" {
		switch {
		case b.given[1] != nil:
			return *b.given[1], nil
		case b.who.Prober != "":
			return rbac.SubjectOf(b.who.Prober), nil
		case lookupErr == nil:
			lookupErr = errors.New("the API server does not respond")
		}
		return rbac.Subject{}, fmt.Errorf("cannot ask cluster %s who its kubeconfig's user is; name it with --probe-subject: %w",
			b.cluster.Name, lookupErr)
	}
	if b.given[0] != nil {
		return *b.given[0], nil
	}
	if account, known := b.account(credential); known {
		return account, nil
	}
	if user := b.who.Users[credential]; user != "" {
		return rbac.SubjectOf(user), nil
	}
	if lookupErr == nil {
		lookupErr = b.who.Problems[credential]
	}
	return rbac.Subject{}, fmt.Errorf("cannot ask cluster %s who the user of credential %q is; name it with --subject: %w",
		b.cluster.Name, credential, lookupErr)
}
