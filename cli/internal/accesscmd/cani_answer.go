package accesscmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/config"
)

// canIQuestion is a request to check against a configuration.
type canIQuestion struct {
	cfg      *config.Configuration
	request  *policy.Request
	resource string // as typed, without the object's name
}

// canIAnswer is what can-i prints about one client.
type canIAnswer struct {
	allowed bool
	text    string // whole lines, for standard output
	hints   string // whole lines, for standard error
}

func denied(format string, args ...any) canIAnswer {
	return canIAnswer{text: "no - " + fmt.Sprintf(format, args...) + "\n"}
}

func (a canIAnswer) print(s command.Streams) error {
	_, err := fmt.Fprint(s.Out, a.text)
	fmt.Fprint(s.Err, a.hints)
	return err
}

// result returns the error that gives the command its exit code.
func (a canIAnswer) result() error {
	if !a.allowed {
		return command.ErrNo
	}
	return nil
}

// answer decides the request for a result of [grantsFor] that is not empty. person may be empty.
func (q *canIQuestion) answer(grants []*config.Grant, person string) (canIAnswer, error) {
	grant := grants[0]
	if grant.Refused && grant.OnRequest == nil {
		return denied("the grant for cluster %s is refused: correct what kuberelay check reports", grant.Cluster), nil
	}
	spec, d, err := q.decide(grant)
	if err != nil {
		return canIAnswer{}, err
	}
	if d.Allowed && grant.OnRequest == nil {
		return canIAnswer{allowed: true, text: fmt.Sprintf("yes - %s\n%s\n", d.Reason(), rbacReminder(grant, d, person))}, nil
	}
	a := denied("%s", d.Reason())
	if grant.OnRequest != nil {
		a = denied("the client has nothing on the cluster without a request")
	}
	for _, grant := range grants {
		if _, d, err := q.decide(grant); err == nil && d.Allowed && !grant.Refused {
			a.text += fmt.Sprintf("The client can request it for a time: kuberelay request %s\n%s\n",
				grant.Policy, rbacReminder(grant, d, person))
			return a, nil
		}
	}
	a.hints = q.spellingHints(spec)
	return a, nil
}

// spellingHints returns advice for a resource that a policy may know by another name.
func (q *canIQuestion) spellingHints(spec *policy.Config) (hints string) {
	looksSingular := !strings.HasSuffix(q.resource, "s") && !strings.Contains(q.resource, ".")
	if !strings.HasPrefix(q.resource, "/") && looksSingular {
		hints = fmt.Sprintf("Resources are written in the plural, as in RBAC: did you mean %ss?\n", q.resource)
	}
	if groups := spec.GroupsOf(q.resource); len(groups) > 0 && !slices.Contains(groups, "") {
		hints += fmt.Sprintf("Its rules name %s in the group %s: ask for %[1]s.%[2]s.\n", q.resource, groups[0])
	}
	return hints
}

// decide returns the policy of a grant, and what it says about the request.
func (q *canIQuestion) decide(g *config.Grant) (spec *policy.Config, d policy.Decision, err error) {
	i := slices.IndexFunc(q.cfg.Policies, func(p policy.Config) bool { return p.Name == g.Policy })
	spec = &q.cfg.Policies[i] // validation guarantees that the policy exists
	compiled, err := policy.Compile(*spec)
	if err != nil {
		return spec, d, err
	}
	return spec, g.ListNamespaces.Apply(compiled).Decide(q.request), nil
}

// clientNamed returns nil if there is no such client.
func clientNamed(cfg *config.Configuration, name string) *config.Client {
	i := slices.IndexFunc(cfg.Clients, func(c config.Client) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return &cfg.Clients[i]
}

// grantsFor returns a client's grants for a cluster, with onRequest grants last.
func grantsFor(c *config.Client, cluster string) (all []*config.Grant) {
	for _, onRequest := range []bool{false, true} {
		for i := range c.Grants {
			if g := &c.Grants[i]; g.Cluster == cluster && (g.OnRequest != nil) == onRequest {
				all = append(all, g)
			}
		}
	}
	return all
}

// rbacReminder names the user for whom the cluster's RBAC must also allow the request.
func rbacReminder(g *config.Grant, d policy.Decision, person string) string {
	who := "the user of credential " + g.Credential
	if g.Impersonate.User != "" && d.Rule != policy.OwnNamespaces {
		who = g.Impersonate.User
	}
	who = strings.ReplaceAll(who, header.PersonMark, cmp.Or(person, header.PersonMark))
	if strings.Contains(who, header.PersonMark) {
		who = "each person"
	}
	return fmt.Sprintf("The RBAC of cluster %s must allow it as well, for %s.", g.Cluster, who)
}
