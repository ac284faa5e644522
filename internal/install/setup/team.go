package setup

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Team describes people who log in at an OpenID Connect issuer. The cluster sees each person's e-mail
// address as the user name, and the entries of Groups to which the person belongs.
type Team struct {
	// Issuer is the issuer's URL, and ClientID kuberelay's ID there.
	Issuer, ClientID string
	// Authority has the issuer's CA certificates in PEM; nil selects the system's CAs.
	Authority []byte
	// Groups are the values of the "groups" claim that give a person access.
	Groups []string
}

// groupClient is the client for the people of one group.
type groupClient struct{ Name, Group string }

// invalidInName matches characters that are valid in a group's name, but not in a client's.
var invalidInName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[^a-z0-9]+`) })

// clients returns a client for each group, with a name that is derived from the group's and is not in taken.
func (t Team) clients(taken []string) (all []groupClient) {
	const longest = 50 // leaves room for a number
	taken = slices.Clone(taken)
	for _, group := range t.Groups {
		base := invalidInName().ReplaceAllString(strings.ToLower(group), "-")
		if base = strings.Trim(base[:min(len(base), longest)], "-"); base == "" {
			base = "group"
		}
		name := base
		for n := 2; slices.Contains(taken, name); n++ {
			name = base + "-" + strconv.Itoa(n)
		}
		all = append(all, groupClient{name, group})
		taken = append(taken, name)
	}
	return all
}
