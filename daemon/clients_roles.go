package daemon

import (
	"bytes"
	"context"
	"fmt"
	"net/http"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/credcheck"
)

// maxTriedUsers bounds the requests of one check, which is repeated every second.
const maxTriedUsers = 4

// lacksRoles reports whether the cluster forbids a credential to impersonate every one of its users. When
// in doubt it returns false, because true can make this host unready.
func (cs *clients) lacksRoles(ctx context.Context, use credcheck.Use) (bool, error) {
	g := cs.current.Load()
	users, all := usersToTry(g.config, use)
	if len(users) == 0 {
		return false, nil
	}
	ctx = auth.Unattended(ctx)
	route := g.cluster(use.Cluster).Route()
	credential := g.credentials[use.Credential].live
	for _, as := range users {
		if forbidden, err := route.ForbidsActingAs(ctx, credential, as); !forbidden {
			return false, err
		}
	}
	// Look in the credential's rules for permissions that the attempts above could have missed. Constrained
	// impersonation (impersonate:…) may allow other requests. If some users were not tried, any impersonate
	// verb may allow those users.
	verb := `"impersonate`
	if all {
		verb += ":"
	}
	rules, err := route.Post(ctx, credential, "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews",
		[]byte(`{"apiVersion":"authorization.k8s.io/v1","kind":"SelfSubjectRulesReview","spec":{"namespace":"default"}}`))
	// Kubernetes allows every user this review, except while a starting server forbids everything.
	if rules.Status == http.StatusForbidden || rules.Status >= http.StatusTooManyRequests {
		return false, fmt.Errorf("review of the credential's rules: HTTP %d", rules.Status)
	}
	// An authorizer other than RBAC may not list its rules.
	complete := rules.Status < http.StatusBadRequest && !bytes.Contains(rules.Body, []byte(`"incomplete":true`))
	inconclusive := !all && !complete
	if err != nil || inconclusive || bytes.Contains(rules.Body, []byte(verb)) {
		return false, err
	}
	// Try again, in case the earlier attempts were forbidden only because the server was starting.
	return route.ForbidsActingAs(ctx, credential, users[0])
}

// usersToTry returns up to maxTriedUsers users that a credential impersonates, and whether that list is complete.
func usersToTry(cfg *config.Configuration, use credcheck.Use) (users []*header.As, all bool) {
	people := false
	for i := range cfg.Clients {
		for _, grant := range cfg.Clients[i].Grants {
			if grant.Cluster != use.Cluster || grant.Credential != use.Credential {
				continue
			}
			as, err := grant.Impersonate.As()
			if grant.Impersonate.ForPeople() {
				people = true
				as, err = grant.Impersonate.Template().For("kuberelay-check", nil)
			}
			if err == nil && as != nil {
				users = append(users, as)
			}
		}
	}
	return users[:min(len(users), maxTriedUsers)], !people && len(users) <= maxTriedUsers
}
