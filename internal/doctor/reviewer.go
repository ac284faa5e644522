package doctor

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
)

// reviewer asks a cluster whom a credential may impersonate. Two kinds of rules can
// allow it: the verb impersonate, and, since Kubernetes 1.36, the narrower verbs of
// constrained impersonation (https://kep.k8s.io/5284). One kind must allow everything
// that a request impersonates.
type reviewer struct {
	*clusterState
	of    string // subject of the findings
	lease *auth.Lease
}

// allowed sends several access reviews in parallel. A review without a response is a finding,
// and counts as allowed.
func (r reviewer) allowed(ctx context.Context, reviews []rbac.Attributes) (map[rbac.Attributes]bool, []Finding) {
	results := make([]bool, len(reviews))
	numbers := make([]int, len(reviews))
	for i := range numbers {
		numbers[i] = i
	}
	failures := inParallel(numbers, func(i int) []Finding {
		f := &findings{of: r.of}
		results[i] = r.review(ctx, f, reviews[i])
		return f.list
	})
	allowed := make(map[rbac.Attributes]bool, len(reviews))
	for i, a := range reviews {
		allowed[a] = results[i]
	}
	return allowed, failures
}

func (r reviewer) review(ctx context.Context, f *findings, a rbac.Attributes) (allowed bool) {
	var review struct {
		Kind   string `json:"kind"`
		Status struct {
			Allowed bool `json:"allowed"`
		} `json:"status"`
	}
	code, err := r.create(ctx, "SelfSubjectAccessReview", map[string]any{"resourceAttributes": a}, &review)
	switch {
	case err != nil:
		f.fail("impersonation", "see the findings of the cluster",
			"cannot check on cluster %s whether it may impersonate %s: %v", r.config.Name, a, err)
	case code >= 300 || review.Kind != "SelfSubjectAccessReview":
		do := "see the API server's own log"
		if code == http.StatusForbidden {
			do = "bind it to the ClusterRole system:basic-user, so that it may check its permissions"
		}
		f.warn("impersonation", do, "cannot check on cluster %s whether it may impersonate %s (%d)", r.config.Name, a, code)
	default:
		return review.Status.Allowed
	}
	return true
}

// create posts a review of the credential's own permissions. It leaves into unchanged if the
// response is not JSON.
func (r reviewer) create(ctx context.Context, kind string, spec, into any) (code int, err error) {
	body, err := json.Marshal(map[string]any{"apiVersion": "authorization.k8s.io/v1", "kind": kind, "spec": spec})
	if err != nil {
		return 0, err
	}
	resp, err := r.request(ctx, r.lease, http.MethodPost, "/apis/authorization.k8s.io/v1/"+strings.ToLower(kind)+"s", body)
	if err != nil {
		return 0, err
	}
	_ = json.Unmarshal(resp.body, into)
	return resp.code, nil
}

// constrained returns the clients that are denied something by the verb impersonate, but
// are allowed everything they need by constrained impersonation.
func (r reviewer) constrained(ctx context.Context, u rbac.Needs, allowed map[rbac.Attributes]bool) (clients []string) {
	for a, ok := range allowed {
		if !ok {
			clients = append(clients, u.Whom[a]...)
		}
	}
	var reviews []rbac.Attributes
	needs := make(map[string][]rbac.Attributes)
	for a, of := range u.Whom {
		for _, client := range of {
			if slices.Contains(clients, client) {
				needs[client] = append(needs[client], a.Constrained())
				reviews = append(reviews, a.Constrained())
			}
		}
	}
	slices.SortFunc(reviews, func(a, b rbac.Attributes) int { return strings.Compare(a.String(), b.String()) })
	reviews = slices.Compact(reviews)
	narrowly, failures := r.allowed(ctx, reviews[:min(len(reviews), maxReviews)])
	if len(failures) > 0 {
		return nil
	}
	slices.Sort(clients)
	return slices.DeleteFunc(slices.Compact(clients), func(client string) bool {
		return slices.Contains(u.Unconstrained, client) || slices.ContainsFunc(needs[client], func(a rbac.Attributes) bool {
			permitted, reviewed := narrowly[a] // checkImpersonation warns of those beyond maxReviews
			return reviewed && !permitted
		})
	})
}

// missing returns the verbs that no rule allows the credential in the namespace default.
func (r reviewer) missing(ctx context.Context, verbs []string) []string {
	var review struct {
		Status struct {
			Incomplete bool `json:"incomplete"`
			Rules      []struct {
				Verbs []string `json:"verbs"`
			} `json:"resourceRules"`
			Others []struct {
				Verbs []string `json:"verbs"`
			} `json:"nonResourceRules"`
		} `json:"status"`
	}
	code, err := r.create(ctx, "SelfSubjectRulesReview", map[string]any{"namespace": "default"}, &review)
	if err != nil || code >= 300 || review.Status.Incomplete {
		return nil // unknown
	}
	return slices.DeleteFunc(slices.Clone(verbs), func(verb string) bool {
		for _, rule := range slices.Concat(review.Status.Rules, review.Status.Others) {
			if slices.Contains(rule.Verbs, verb) || slices.Contains(rule.Verbs, "*") {
				return true
			}
		}
		return false
	})
}

// mayImpersonateMasters reports whether the credential may impersonate system:masters, as administrators may.
func (r reviewer) mayImpersonateMasters(ctx context.Context) bool {
	allowed, failures := r.allowed(ctx, []rbac.Attributes{rbac.Masters})
	return allowed[rbac.Masters] && len(failures) == 0 // checkImpersonation reports failed reviews
}

// checkExcessPermissions warns if the credential could do everything in the cluster. The advice depends on
// whether the roles that kuberelay rbac prints allow that, too.
func (r reviewer) checkExcessPermissions(ctx context.Context, f *findings, u rbac.Needs) {
	constrained, _ := r.clusterState.constrained(ctx) // if the version is unknown, assume an old cluster
	why, remedy, needed := u.Escalation(constrained)
	switch {
	case !needed && r.mayImpersonateMasters(ctx):
		f.warn("excess", applyRoles(u.Cluster)+", and delete the wider ones",
			"cluster %s lets it impersonate the group system:masters, which no grant needs: anyone who steals it can do everything", u.Cluster)
	case why != "":
		f.warn("excess", remedy,
			"on cluster %s it has to %s: anyone who steals it can impersonate an administrator", u.Cluster, why)
	}
}

// checkProbeUser names the user of a cluster's kubeconfig. It warns if that is an administrator, although only
// health checks use the kubeconfig.
func checkProbeUser(ctx context.Context, cfg *config.Configuration, s *clusterState) []Finding {
	f := &findings{of: ClusterHeading(s.config.Name)}
	if name, _ := s.whoami(ctx, nil); name != "" { // a refusal is reported for each server
		f.ok("probe-user", "health checks and discovery authenticate as %s", name)
	}
	single := slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool {
		return l.Cluster == s.config.Name && l.Mode == config.Single
	})
	if !single && (reviewer{s, f.of, nil}).mayImpersonateMasters(ctx) {
		f.warn("excess", "give it a user of its own, and "+applyRoles(s.config.Name),
			"the user of its kubeconfig may impersonate the group system:masters, which health checks do not need: anyone who steals it can do everything")
	}
	return f.list
}
