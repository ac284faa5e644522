package docs

import (
	"fmt"
	"slices"
	"testing"
)

// placement runs a section's blocks on the installation that another page sets up.
type placement struct {
	page, heading string
	into          string // the other page
	before        string // a heading of that page; empty for its end
}

// placements are the tasks that begin with an existing installation. They apply in this order.
var placements = []placement{
	{tutorialPage, "2. Set up the first host", service, "Add a host"},
	{tutorialPage, "3. Add the second host", service, "Add a host"},
	{certificatesPage, "Renew a stored credential", usersPage, "Remove a user"},
	{usersPage, "Impersonate a user", usersPage, ""},
	{usersPage, "Add a user with a certificate", service, "Update other hosts"},
	{usersPage, "Add a program", service, "Update other hosts"},
	{"docs/policies.md", "Let a user write", service, "Update other hosts"},
	{revokePage, "Revoke a stolen certificate", service, "Drain a host for maintenance"},
	{revokePage, "Revoke a leaked token", service, "Drain a host for maintenance"},
	{revokePage, "Offboard a user", service, "Drain a host for maintenance"},
	{certificatesPage, "Renew certificates and the cluster token", service, "Remove a host"},
	{certificatesPage, "Rotate a compromised CA", service, "Remove a host"},
	{certificatesPage, "Rotate the gossip key", service, "Add hosts to a single-host installation"},
	{revokePage, "Block a user or program", "docs/operate.md", "Logs"},
	{"docs/start.md", "Run a shell or one command", "docs/start.md", "4. Test a failover"}, // while the kubeconfig's server is alive
	{clustersPage, "Reconnect a rebuilt or moved cluster", recoveryPage, "Keep a copy of the CA key"},
	{clustersPage, "Remove a cluster", recoveryPage, "Keep a copy of the CA key"},
	{revokePage, "Offboard a member of a group", recoveryPage, "Reconnect a rebuilt or moved cluster"},
	{usersPage, "Add a group", recoveryPage, "Reconnect a rebuilt or moved cluster"},
}

const (
	certificatesPage = "docs/certificates.md"
	clustersPage     = "docs/clusters.md"
	revokePage       = "docs/revoke.md"
	tutorialPage     = "docs/tutorial.md"
)

// apply moves the section's blocks from one of the documents to another.
func (p placement) apply(all []document) error {
	from := slices.IndexFunc(all, func(d document) bool { return d.file == p.page })
	to := slices.IndexFunc(all, func(d document) bool { return d.file == p.into })
	if from < 0 || to < 0 {
		return fmt.Errorf("there is no %s, or no %s", p.page, p.into)
	}
	var moved, kept []block
	for _, b := range all[from].blocks {
		if b.below == p.heading {
			moved = append(moved, b)
		} else {
			kept = append(kept, b)
		}
	}
	if len(moved) == 0 {
		return fmt.Errorf("%s has no block below %q", p.page, p.heading)
	}
	all[from].blocks = kept
	at := len(all[to].blocks)
	if p.before != "" {
		at = slices.IndexFunc(all[to].blocks, func(b block) bool { return b.below == p.before })
	}
	if at < 0 {
		return fmt.Errorf("%s has no block below %q", p.into, p.before)
	}
	all[to].blocks = slices.Insert(all[to].blocks, at, moved...)
	return nil
}

func TestPlacements(t *testing.T) {
	for name, c := range map[string]struct {
		placement
		want string
	}{
		"before a heading":  {placement{"a.md", "Task", "b.md", "Last"}, "[{a.md []} {b.md [b.md:3 a.md:3 b.md:7]}]"},
		"at the end":        {placement{"b.md", "First", "b.md", ""}, "[{a.md [a.md:3]} {b.md [b.md:7 b.md:3]}]"},
		"a renamed section": {placement{"a.md", "Gone", "b.md", "Last"}, `a.md has no block below "Gone"`},
		"a renamed place":   {placement{"a.md", "Task", "b.md", "Gone"}, `b.md has no block below "Gone"`},
		"a renamed page":    {placement{"c.md", "Task", "b.md", ""}, "there is no c.md, or no b.md"},
	} {
		t.Run(name, func(t *testing.T) {
			a, err := blocks("a.md", "## Task\n```sh\n# a comment\n```")
			check(t, err)
			b, err := blocks("b.md", "## First\n```sh\none\n```\n### Last\n```sh\ntwo\n```")
			check(t, err)
			all := []document{{"a.md", a}, {"b.md", b}}
			err = c.apply(all)
			got := fmt.Sprintf("[{%s %v} {%s %v}]", all[0].file, all[0].blocks, all[1].file, all[1].blocks)
			if err != nil {
				got = err.Error()
			}
			if got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
