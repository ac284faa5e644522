package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
)

// maxReviews bounds the number of reviews for one credential on one cluster.
const maxReviews = 100

// checkPermissions checks whether a cluster lets the credential do what the grants need.
func (o *credentialSet) checkPermissions(
	ctx context.Context, f *findings, r reviewer, cfg *config.Configuration, u rbac.Needs, c auth.CredentialConfig,
) {
	kubeconfig := kubeconfigOf(c)
	name, err := r.authenticate(ctx, r.lease)
	if errors.Is(err, errNoServer) {
		return // reported for the cluster
	}
	if err != nil {
		where := u.Cluster
		do := cause.CredentialRefused.Remedy(cause.Reader{Operator: true}) + "; or correct the cluster that grants use it for"
		if usercred.IsFile(kubeconfig) {
			do = o.d.howToRenewCredential("renew it", kubeconfig)
		}
		if !errors.Is(err, whoami.ErrRefused) {
			do = cause.FailsRequests.Remedy(cause.Reader{})
		}
		if errors.Is(err, whoami.ErrRefused) && len(r.responsive)+len(r.further) == 1 {
			do += cause.UnlessServersDisagree
		}
		if errors.Is(err, errAnonymous) {
			do = "use https, and a kind of credential that reaches the API server: a gateway that ends TLS drops client certificates"
		}
		if refusing, accepting := r.disagreeing(ctx, r.lease); refusing != nil && accepting != nil {
			where += ", at " + refusing.id
			do = compareWith(accepting)
		}
		f.fail("identity", do, "on cluster %s: %v", where, err)
		return
	}
	if name == "" && r.isRefusedByGateway(ctx) {
		f.fail("identity", "if the gateway has its own login, as Rancher does, use one of its tokens, or a kubeconfig that names an API server",
			"on cluster %s: a gateway refuses the credential (403)", u.Cluster)
		return
	}
	if name != "" {
		f.ok("identity", "cluster %s identifies it as %s", u.Cluster, name)
		o.users.set(u.Credential, u.Cluster, name)
	}
	r.checkOwnImpersonation(ctx, f)
	if !usercred.IsFile(kubeconfig) { // a user's own permissions do not come from kuberelay's roles
		r.checkExcessPermissions(ctx, f, u)
	}
	constrained := r.checkImpersonation(ctx, f, u, rbac.ActingVerbs(cfg, u, "default"))
	r.checkNamespaces(ctx, f, rbac.NamespaceSamples(cfg, u.Printed(cfg, &c, name), constrained))
}

// isRefusedByGateway reports whether a gateway refuses the credential even for API discovery, which every client needs.
func (r reviewer) isRefusedByGateway(ctx context.Context) bool {
	a, err := r.request(ctx, r.lease, http.MethodGet, "/api", nil)
	return err == nil && whoami.IsGatewayRefusal(a.code, a.body)
}

// checkOwnImpersonation tries the field "as" of the credential's kubeconfig. A refusal is only a warning, because
// requests carry that user only if their grant impersonates no other.
func (r reviewer) checkOwnImpersonation(ctx context.Context, f *findings) {
	as := r.lease.As()
	if as == nil {
		return
	}
	switch err := r.poster(ctx, r.lease).Try([]*header.As{as}); {
	case errors.Is(err, whoami.ErrIgnored):
		f.fail("impersonation", whoami.Remedy, "on cluster %s, %v", r.config.Name, err)
	case errors.Is(err, whoami.ErrForbidden):
		f.warn("impersonation", `allow it, or remove "as" from the kubeconfig`,
			"cluster %s does not let it impersonate %q, whom its kubeconfig names", r.config.Name, as.User())
	}
}

// checkNamespaces reviews one sample permission per namespace, and reports the denied ones. That is only a
// warning, because a policy may name a namespace that does not exist yet.
func (r reviewer) checkNamespaces(ctx context.Context, f *findings, samples []rbac.Attributes) {
	allowed, _ := r.allowed(ctx, samples) // a review that fails says nothing about a Role
	for _, a := range samples {
		if !allowed[a] {
			f.warn("roles", "create the namespace unless it exists, and "+applyRoles(r.config.Name),
				"on cluster %s, its Role in the namespace %s is missing or outdated, so clients get 403 there",
				r.config.Name, a.Namespace)
		}
	}
}

// checkImpersonation checks whom the credential may impersonate, and reports whether that relies on
// constrained impersonation.
func (r reviewer) checkImpersonation(ctx context.Context, f *findings, u rbac.Needs, verbs []string) bool {
	whom := slices.SortedFunc(maps.Keys(u.Whom), func(a, b rbac.Attributes) int {
		return strings.Compare(a.String(), b.String())
	})
	if len(whom) == 0 {
		return false
	}
	if rest := len(whom) - maxReviews; rest > 0 {
		whom = whom[:maxReviews]
		f.warn("impersonation", "check the others with kubectl auth can-i impersonate users/NAME",
			"only %d of %d impersonations on cluster %s were checked", maxReviews, maxReviews+rest, u.Cluster)
	}
	before := len(f.list)
	allowed, failures := r.allowed(ctx, whom)
	f.list = append(f.list, failures...)
	constrained := r.constrained(ctx, u, allowed)
	for _, a := range whom {
		needs := slices.DeleteFunc(slices.Clone(u.Whom[a]), func(client string) bool {
			return slices.Contains(constrained, client)
		})
		if !allowed[a] && len(needs) > 0 {
			f.fail("impersonation", "allow it: "+applyRoles(u.Cluster),
				"cluster %s does not let it impersonate %s, which %s %s",
				u.Cluster, a, strings.Join(needs, ", "), plural(len(needs), "needs", "need"))
		}
	}
	switch err := r.poster(ctx, r.lease).Try(u.Users()); {
	case errors.Is(err, whoami.ErrIgnored):
		f.fail("impersonation", whoami.Remedy, "on cluster %s, %v", u.Cluster, err)
	case err == nil, len(f.list) > before:
		// Impersonation works, or the reviews have already reported what is missing.
	case errors.Is(err, whoami.ErrForbidden):
		f.fail("impersonation", applyRoles(u.Cluster)+"; if the API servers have ConstrainedImpersonation turned off, give kuberelay rbac --impersonation=legacy",
			"cluster %s has roles that name the users, but refuses a request %v", u.Cluster, err)
	default:
		f.warn("impersonation", "send a request through kuberelay, and look up its user in the cluster's audit log",
			"cannot try it on cluster %s: %v", u.Cluster, err)
	}
	if len(f.list) > before {
		return len(constrained) > 0
	}
	if len(constrained) == 0 {
		f.ok("impersonation", "cluster %s lets it impersonate everybody whom the grants name: %s", u.Cluster, summarize(whom))
		return false
	}
	if missing := r.missing(ctx, verbs); len(missing) > 0 {
		f.warn("impersonation", applyRoles(u.Cluster),
			"cluster %s lets it impersonate everybody whom the grants name, but no rule in the namespace default allows %s", u.Cluster, strings.Join(missing, ", "))
		return true
	}
	f.ok("impersonation", "cluster %s lets it impersonate everybody whom the grants name, limited to the verbs of its impersonate-on:… rules: %s",
		u.Cluster, summarize(whom))
	return true
}

// summarize joins the first six targets, and counts the rest.
func summarize(whom []rbac.Attributes) string {
	const most = 6
	var all []string
	for i, a := range whom {
		if i == most {
			all = append(all, fmt.Sprintf("and %d more", len(whom)-most))
			break
		}
		all = append(all, a.String())
	}
	return strings.Join(all, ", ")
}

func plural(n int, one, more string) string {
	if n == 1 {
		return one
	}
	return more
}
