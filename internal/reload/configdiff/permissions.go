package configdiff

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// permissionChanges describes whose permissions differ between two configurations. Clients with the same change share
// a sentence, which names at most the given number of clients and approvers. A client's effective permissions also
// depend on the cluster's RBAC.
func permissionChanges(most int, old, next *config.Configuration) (sentences []string) {
	of := newComparison(old, next)
	of.mostNames = most
	clients := byName(old.Clients, clientName)
	same := make(map[clientChange][]string) // client names
	var order []clientChange
	compare := func(name string, before, after *config.Client) {
		for _, change := range of.client(before, after) {
			if same[change] == nil {
				order = append(order, change)
			}
			same[change] = append(same[change], name)
		}
	}
	for i := range next.Clients {
		c := &next.Clients[i]
		before := clients[c.Name]
		delete(clients, c.Name)
		compare(c.Name, before, c)
	}
	for i := range old.Clients {
		if c := &old.Clients[i]; clients[c.Name] != nil {
			compare(c.Name, c, nil)
		}
	}
	sentences, less := listenerPermissions(old, next)
	for _, change := range order {
		sentence := message.ListFirst(most, same[change]) + ": " + change.text
		if change.removes {
			less = append(less, sentence)
		} else {
			sentences = append(sentences, sentence)
		}
	}
	// Only the removed permissions are shortened. New permissions are always listed in full.
	return slices.Concat(sentences, shorten(less, "permissions that are gone"))
}

const (
	// mayNow and mayNoLonger begin the descriptions of added and removed permissions.
	mayNow, mayNoLonger = "may now ", "may no longer "
	// maxListed limits how many removed permissions of a policy are listed, and how many items of each.
	maxListed = 10
)

// clientChange describes one change of a client's permissions.
type clientChange struct {
	text    string // follows the client's name
	removes bool   // it only takes a permission away
}

func changed(text string) clientChange { return clientChange{text: text} }

// removed describes what a client may no longer do.
func removed(what string) clientChange { return clientChange{text: mayNoLonger + what, removes: true} }

// comparison holds the policies of two configurations by name, and caches their differences.
type comparison struct {
	before, after map[string]*policy.Config
	known         map[[2]string][]difference // by the names of the policy before and after
	listings      map[[2]string]clientChange // results of listing, by the same names; "" for a grant that lists nothing
	mostNames     int                        // how many approvers are named
}

func newComparison(old, next *config.Configuration) *comparison {
	return &comparison{
		before: byName(old.Policies, func(p *policy.Config) string { return p.Name }),
		after:  byName(next.Policies, func(p *policy.Config) string { return p.Name }),
		known:  make(map[[2]string][]difference),

		listings: make(map[[2]string]clientChange),
	}
}

// client says what has changed for one client. before is nil if it was added, and after if it was removed.
func (of *comparison) client(before, after *config.Client) (changes []clientChange) {
	before = cmp.Or(before, &config.Client{})
	after = cmp.Or(after, &config.Client{})
	had := byName(before.Grants, grantKey)
	for i := range after.Grants {
		g := &after.Grants[i]
		b := had[grantKey(g)]
		delete(had, grantKey(g))
		switch {
		case b == nil && g.OnRequest != nil:
			changes = append(changes, changed(fmt.Sprintf("may now request policy %s at cluster %s, %s%s",
				g.Policy, g.Cluster, of.termsText(g.OnRequest), recordedText(g))))
		case b == nil:
			changes = append(changes, changed(fmt.Sprintf("may now use cluster %s (policy %s)%s", g.Cluster, g.Policy, recordedText(g))))
		default:
			changes = append(changes, of.grant(b, g)...)
		}
	}
	for i := range before.Grants {
		switch g := &before.Grants[i]; {
		case had[grantKey(g)] == nil:
			continue
		case g.OnRequest != nil:
			changes = append(changes, removed(fmt.Sprintf("request policy %s at cluster %s", g.Policy, g.Cluster)))
		default:
			changes = append(changes, removed("use cluster "+g.Cluster))
		}
	}
	switch {
	case len(after.Grants) == 0:
	case len(before.Grants) == 0:
		if len(after.AllowImpersonation.Users) > 0 {
			changes = append(changes, changed(mayNow+"use --as for other users (allowImpersonation)"))
		}
	case !reflect.DeepEqual(before.AllowImpersonation, after.AllowImpersonation):
		changes = append(changes, changed("may use --as for other users or groups than before"))
	}
	switch existed := before.Name != "" && after.Name != ""; {
	case existed && after.FallThrough && !before.FallThrough:
		changes = append(changes, changed(mayNow+"use the clusters of other clients that they match (fallThrough)"))
	case existed && before.FallThrough && !after.FallThrough:
		changes = append(changes, removed("use the clusters of other clients that they match (fallThrough)"))
	}
	return changes
}

// grantKey identifies a grant among those of one client. For a requestable grant, it includes the policy.
func grantKey(g *config.Grant) string {
	if g.OnRequest != nil {
		return g.Cluster + " " + g.Policy // no name has a space
	}
	return g.Cluster
}

// grant says what has changed in a grant.
func (of *comparison) grant(before, after *config.Grant) (changes []clientChange) {
	if of.after[after.Policy] == nil {
		return nil // the configuration was not validated, and the reload will reject it
	}
	at := "at cluster " + after.Cluster
	whom := ""
	if after.OnRequest != nil {
		at = "on request " + at
		whom = " when using policy " + after.Policy + " on request"
		if !reflect.DeepEqual(before.OnRequest, after.OnRequest) {
			changes = append(changes, changed(fmt.Sprintf("may request policy %s at cluster %s on other terms: %s",
				after.Policy, after.Cluster, of.termsText(after.OnRequest))))
		}
	}
	for _, d := range of.policies(before.Policy, after.Policy) {
		changes = append(changes, clientChange{fmt.Sprintf("%s %s %s", d.what, at, d.source), d.removes})
	}
	if change := of.listing(listingPolicy(before), listingPolicy(after)); change.text != "" {
		change.text += " " + at + " (listNamespaces)"
		changes = append(changes, change)
	}
	credentialUserChanged := after.Impersonate.User == "" && before.Credential != after.Credential
	switch {
	case after.Refused && !before.Refused:
		changes = append(changes, changed("is now refused at cluster "+after.Cluster+whom+", because of an empty value"))
	case before.Refused && !after.Refused:
		changes = append(changes, changed("is no longer refused at cluster "+after.Cluster+whom))
	case !reflect.DeepEqual(before.Impersonate, after.Impersonate) || credentialUserChanged:
		changes = append(changes, changed("is another user, or in other groups, at cluster "+after.Cluster+whom+newIdentityText(before, after)))
	}
	switch {
	case after.Record && !before.Record:
		changes = append(changes, changed("exec sessions are now recorded at cluster "+after.Cluster+whom))
	case before.Record && !after.Record:
		changes = append(changes, changed("new exec sessions are no longer recorded at cluster "+after.Cluster+whom))
	}
	return changes
}

// listingPolicy returns the policy whose namespaces a grant's listNamespaces lets its client list, or "".
func listingPolicy(g *config.Grant) string {
	if g.ListNamespaces != config.ListNamespacesAllowed {
		return ""
	}
	return g.Policy
}

// listing says how the namespaces that a client may list have changed, or has no text if they have not.
// before and after are results of [listingPolicy].
func (of *comparison) listing(before, after string) (change clientChange) {
	key := [2]string{before, after}
	if known, found := of.listings[key]; found {
		return known
	}
	var had, has []string
	if before != "" {
		had = of.before[before].Namespaces()
	}
	if after != "" {
		has = of.after[after].Namespaces()
	}
	switch {
	case slices.Equal(had, has):
	case len(has) > 0:
		change = changed(mayNow + "list the namespaces " + strings.Join(has, ", "))
	default:
		change = removed("list the namespaces " + message.ListFirst(maxListed, had))
	}
	of.listings[key] = change
	return change
}

func recordedText(g *config.Grant) string {
	if g.Record {
		return "; exec sessions are recorded"
	}
	return ""
}

func (of *comparison) termsText(o *config.OnRequest) string {
	if o.Approvals == 0 {
		return "for up to " + message.Duration(o.MaxFor) + " without approval"
	}
	return fmt.Sprintf("for up to %s, approvals: %d of %s",
		message.Duration(o.MaxFor), o.Approvals, message.ListFirst(of.mostNames, slices.Sorted(maps.Keys(o.Approvers))))
}

// difference is what one policy allows and another does not.
type difference struct {
	what    string // "may no longer delete pods"
	source  string // "(rules[2] of policy ops)"
	removes bool
}

// policies returns the permissions that are added and removed when the policy named after replaces the
// policy named before.
func (of *comparison) policies(before, after string) (all []difference) {
	key := [2]string{before, after}
	if known, found := of.known[key]; found {
		return known
	}
	b := of.before[before]
	a := of.after[after]
	add := func(may string, removes bool, permissions []policy.Right, by string) {
		for _, r := range permissions {
			all = append(all, difference{may + r.What, fmt.Sprintf("(rules[%d] of policy %s)", r.Rule, by), removes})
		}
	}
	if !reflect.DeepEqual(b.Rules, a.Rules) {
		add(mayNow, false, a.Beyond(*b, math.MaxInt), after)
		gone := b.Beyond(*a, maxListed)
		add(mayNoLonger, true, gone[:min(len(gone), maxListed)], before)
		if more := len(gone) - maxListed; more > 0 {
			all = append(all, difference{fmt.Sprintf(mayNoLonger+"do %d other things", more), "(policy " + before + ")", true})
		}
	}
	of.known[key] = all
	return all
}
