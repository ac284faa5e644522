package doctor

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/rbac"
)

// reviewer asks a cluster whom a credential may impersonate. Two kinds of rules can
// allow it: the verb impersonate, and, since Kubernetes 1.36, the narrower verbs of
// constrained impersonation (https://kep.k8s.io/5284). One kind must allow everything
// that a request impersonates.
type reviewer struct {
	*site
	of    string // subject of the findings
	lease *auth.Lease
}

// allowed asks several questions in parallel. A question without an answer is a finding,
// and counts as allowed.
func (r reviewer) allowed(ctx context.Context, questions []rbac.Attributes) (map[rbac.Attributes]bool, []Finding) {
	answers := make([]bool, len(questions))
	numbers := make([]int, len(questions))
	for i := range numbers {
		numbers[i] = i
	}
	trouble := each(numbers, func(i int) []Finding {
		f := &findings{of: r.of}
		answers[i] = r.review(ctx, f, questions[i])
		return f.list
	})
	allowed := make(map[rbac.Attributes]bool, len(questions))
	for i, a := range questions {
		allowed[a] = answers[i]
	}
	return allowed, trouble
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
		f.fail("impersonation", "see the findings of the cluster", "cannot check on cluster %s whether it may impersonate %s: %v", r.config.Name, a, err)
	case code >= 300 || review.Kind != "SelfSubjectAccessReview":
		f.warn("impersonation", "bind it to the ClusterRole system:basic-user, so that it may check its permissions", "cannot check on cluster %s whether it may impersonate %s (%d)", r.config.Name, a, code)
	default:
		return review.Status.Allowed
	}
	return true
}

// create posts a review of the credential's own rights. It leaves into unchanged if the
// answer is not JSON.
func (r reviewer) create(ctx context.Context, kind string, spec, into any) (code int, err error) {
	body, err := json.Marshal(map[string]any{"apiVersion": "authorization.k8s.io/v1", "kind": kind, "spec": spec})
	if err != nil {
		return 0, err
	}
	answer, err := r.ask(ctx, r.lease, http.MethodPost, "/apis/authorization.k8s.io/v1/"+strings.ToLower(kind)+"s", body)
	if err != nil {
		return 0, err
	}
	_ = json.Unmarshal(answer.body, into)
	return answer.code, nil
}

// constrained returns the clients that are denied something by the verb impersonate, but
// are allowed everything they need by constrained impersonation.
func (r reviewer) constrained(ctx context.Context, u rbac.Needs, allowed map[rbac.Attributes]bool) (clients []string) {
	for a, ok := range allowed {
		if !ok {
			clients = append(clients, u.Whom[a]...)
		}
	}
	var questions []rbac.Attributes
	needs := make(map[string][]rbac.Attributes)
	for a, of := range u.Whom {
		for _, client := range of {
			if slices.Contains(clients, client) {
				needs[client] = append(needs[client], a.Constrained())
				questions = append(questions, a.Constrained())
			}
		}
	}
	slices.SortFunc(questions, func(a, b rbac.Attributes) int { return strings.Compare(a.String(), b.String()) })
	questions = slices.Compact(questions)
	narrowly, trouble := r.allowed(ctx, questions[:min(len(questions), maxReviews)])
	if len(trouble) > 0 {
		return nil
	}
	slices.Sort(clients)
	return slices.DeleteFunc(slices.Compact(clients), func(client string) bool {
		return slices.Contains(u.Unconstrained, client) || slices.ContainsFunc(needs[client], func(a rbac.Attributes) bool { return !narrowly[a] })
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
	allowed, trouble := r.allowed(ctx, []rbac.Attributes{rbac.Masters})
	return allowed[rbac.Masters] && len(trouble) == 0 // trouble is reported for what grants need
}

// excess warns if the credential could do everything in the cluster. The advice depends on
// whether the roles that kuberelay rbac prints allow that, too.
func (r reviewer) excess(ctx context.Context, f *findings, u rbac.Needs) {
	constrained, _ := r.site.constrained(ctx) // a cluster that does not say counts as an old one
	why, remedy, needed := u.Escalation(constrained)
	switch {
	case !needed && r.mayImpersonateMasters(ctx):
		f.warn("excess", applyRoles(u.Cluster)+", and delete the wider ones",
			"cluster %s lets it impersonate the group system:masters, which no grant needs: anyone who steals it can do everything", u.Cluster)
	case why != "":
		f.warn("excess", remedy, "on cluster %s it has to %s: anyone who steals it can impersonate an administrator", u.Cluster, why)
	}
}

// prober warns if a cluster's kubeconfig is an administrator's, although only health checks use it.
func prober(ctx context.Context, cfg *config.Configuration, s *site) []Finding {
	f := &findings{of: "cluster " + s.config.Name}
	single := slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return l.Cluster == s.config.Name && l.Mode == config.Single })
	if !single && (reviewer{s, f.of, nil}).mayImpersonateMasters(ctx) {
		f.warn("excess", "give it a user of its own, and "+applyRoles(s.config.Name),
			"the user of its kubeconfig may impersonate the group system:masters, which health checks do not need: anyone who steals it can do everything")
	}
	return f.list
}
