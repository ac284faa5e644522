package grant

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// check returns why somebody may not approve a request. An approver has to be listed, because only
// the list says under which names the approver calls as a client, and none of those names may be
// the requester's.
func (all approvers) check(a Approver, g *Grant) error {
	known, listed := all.entry(a)
	if !listed {
		return &admin.InvalidError{Err: fmt.Errorf("%s may not approve request %s: the approvers of policy %s for %s are %s",
			a, g.ID, g.Policy, g.Client, strings.Join(slices.Sorted(maps.Keys(all.listed)), ", "))}
	}
	if a.Known = known; all.directory.MayBe(a.Operator, g.Client) {
		return &admin.InvalidError{Err: fmt.Errorf("request %s of %s is your own, %s: another approver has to approve it", g.ID, g.Client, a)}
	}
	return nil
}

// same reports whether two recorded names may be those of one person, whose name can differ
// between hosts, and between the control socket and a listener.
func (all approvers) same(one, other string) bool {
	others := all.aliases(other)
	return slices.ContainsFunc(all.aliases(one), func(alias string) bool { return slices.Contains(others, alias) })
}

// aliases returns an approver's recorded name and the approver's names among the people of the
// client, each reduced by [approvers.person].
func (all approvers) aliases(recorded string) []string {
	own := all.person(recorded)
	names := []string{own}
	for listed, known := range all.listed {
		if all.person(strings.TrimPrefix(listed, config.ClientApprover)) != own {
			continue
		}
		for _, name := range known {
			names = append(names, all.person(all.of+"/"+name))
		}
	}
	return names
}

// person reduces a name to what all spellings of it have in common, recorded ones included.
func (all approvers) person(name string) string {
	name = wire.Cut(identify.Unqualified(all.directory.Unprefixed(name)), maxOperator)
	return strings.ToLower(strings.ReplaceAll(name, ",", ";"))
}
