package daemon

import (
	"bytes"
	"context"
	"fmt"
	"net/http"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/daemon/credcheck"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
)

// maxTriedUsers bounds the requests of one check, which is repeated every second.
const maxTriedUsers = 4

// lacksRoles asks a cluster whether a credential may act as none of its users. In doubt the answer
// is no, because yes may take this host out of use.
func (cs *clients) lacksRoles(ctx context.Context, use credcheck.Use) (bool, error) {
	g := cs.current.Load()
	users, all := usersToTry(g.config, use)
	if len(users) == 0 {
		return false, nil
	}
	ctx = auth.Unattended(ctx)
	route, credential := g.cluster(use.Cluster).Route(), g.credentials[use.Credential].live
	for _, as := range users {
		if forbidden, err := forward.ForbidsActingAs(ctx, route, credential, as); !forbidden {
			return false, err
		}
	}
	// Constrained impersonation may allow other requests than the one that was tried, and any
	// impersonation may allow other users.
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
	if err != nil || !all && !complete || bytes.Contains(rules.Body, []byte(verb)) {
		return false, err
	}
	return forward.ForbidsActingAs(ctx, route, credential, users[0]) // the server may have been starting until the review
}

// usersToTry returns users that a credential acts as, and whether there are no others.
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
