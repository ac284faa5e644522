package cli

import (
	"errors"
	"fmt"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/doctor"
	"github.com/kuberelay/kuberelay/internal/cli/rbac"
)

// binder finds out whom roles are bound to.
type binder struct {
	config  *config.Configuration
	cluster config.Cluster
	given   [2]*rbac.Subject // by flags: for the credential, and for the kubeconfig's user
	who     doctor.Who
}

// unknown returns the credentials whose users only the cluster can name.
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
		return nil, fmt.Errorf("--subject is for one credential, and cluster %s is called with %d: choose one with --credential", b.cluster.Name, credentials)
	}
	return names, nil
}

// account returns the service account whose token a credential is, if the configuration names it.
func (b *binder) account(credential string) (rbac.Subject, bool) {
	for i := range b.config.Credentials {
		c := &b.config.Credentials[i]
		if t := c.ServiceAccountToken; c.Name == credential && t != nil && t.Cluster == b.cluster.Name {
			return rbac.Subject{Kind: "ServiceAccount", Namespace: t.Namespace, Name: t.ServiceAccount}, true
		}
	}
	return rbac.Subject{}, false
}

// subject returns whom to bind the role of a credential to, or that of the kubeconfig's user.
// Asked is why the cluster could not be asked.
func (b *binder) subject(credential string, asked error) (rbac.Subject, error) {
	if credential == "" {
		switch {
		case b.given[1] != nil:
			return *b.given[1], nil
		case b.who.Prober != "":
			return rbac.SubjectOf(b.who.Prober), nil
		case asked == nil:
			asked = errors.New("the API server does not answer")
		}
		return rbac.Subject{}, fmt.Errorf("cannot ask cluster %s who its kubeconfig's user is; name it with --probe-subject: %w", b.cluster.Name, asked)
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
	if asked == nil {
		asked = b.who.Problems[credential]
	}
	return rbac.Subject{}, fmt.Errorf("cannot ask cluster %s who the user of credential %q is; name it with --subject: %w", b.cluster.Name, credential, asked)
}
