package setup

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Team is people who log in at an OpenID Connect issuer. The cluster knows each by e-mail address,
// and as a member of those of the groups that they are in.
type Team struct {
	// Issuer is the issuer's URL, and ClientID kuberelay's ID there.
	Issuer, ClientID string
	// Authority has the PEM certificates that verify the issuer's; nil: the system's.
	Authority []byte
	// Groups are the values of the claim groups that admit a person.
	Groups []string
}

// groupClient is the client for the people of one group.
type groupClient struct{ Name, Group string }

// unfitForNames matches what a group's name may have, and a client's may not.
var unfitForNames = regexp.MustCompile(`[^a-z0-9]+`)

// clients returns a client for each group. Its name is like the group's, and not among those taken.
func (t Team) clients(taken []string) (all []groupClient) {
	const longest = 50 // leaves room for a number
	taken = slices.Clone(taken)
	for _, group := range t.Groups {
		base := unfitForNames.ReplaceAllString(strings.ToLower(group), "-")
		if base = strings.Trim(base[:min(len(base), longest)], "-"); base == "" {
			base = "group"
		}
		name := base
		for n := 2; slices.Contains(taken, name); n++ {
			name = base + "-" + strconv.Itoa(n)
		}
		all, taken = append(all, groupClient{name, group}), append(taken, name)
	}
	return all
}
