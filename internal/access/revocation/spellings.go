package revocation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// spellingTimeout is how long a command waits for the system to resolve a user's name.
const spellingTimeout = 3 * time.Second

// nameResolver resolves the names in one command. A directory service may find the same user as
// Ann@corp.example and as CORP\ann, but callers are known only by the canonical name that the system
// returns.
type nameResolver struct {
	*Service
	lookUp func(user string) []string // see [identify.Directory.Spellings]

	failed  error    // of a lookup
	unknown []string // each CLIENT/PERSON that can only be a Unix user, and that the system does not know
}

func (s *Service) newNameResolver(ctx context.Context) *nameResolver {
	resolver := &nameResolver{Service: s}
	deadline := time.Now().Add(spellingTimeout)
	known := make(map[string][]string)
	resolver.lookUp = func(user string) []string {
		if _, asked := known[user]; !asked {
			ctx, cancel := context.WithDeadline(ctx, deadline)
			defer cancel()
			names, err := s.o.Access.Load().Directory.Spellings(ctx, user)
			known[user] = names
			resolver.failed = errors.Join(resolver.failed, err)
		}
		return known[user]
	}
	return resolver
}

func isUnix(m identify.Match) bool { return m.UID != nil || m.UnixUser != "" || m.UnixGroup != "" }

// person returns CLIENT/PERSON with the system's spelling of a Unix user. The given spelling follows
// if it can also be the name in an ID token or a certificate. Any other name is returned as it is.
func (s *nameResolver) person(name string) []string {
	client, _, one := revocable.Name(name).Split()
	c := s.o.Aliases().Client(client)
	if !one || c == nil || c.People == nil || !slices.ContainsFunc(c.Match, isUnix) {
		return []string{name}
	}
	onlyUnix := !slices.ContainsFunc(c.Match, func(m identify.Match) bool { return !isUnix(m) })
	a := s.o.Access.Load()
	served := a.Clients[client]
	if onlyUnix && served != nil && served.People != nil && slices.Contains(served.People.Callers(), name) {
		return []string{name} // a known caller: skip the directory service, which may be down
	}
	spellings := s.lookUp(a.Directory.Unprefixed(name))
	if len(spellings) == 0 {
		if onlyUnix || strings.Contains(name, `\`) { // DOMAIN\user is a directory's spelling
			s.unknown = append(s.unknown, name)
		}
		return []string{name}
	}
	printed := revocable.OfPerson(client, c.People.Prefix+spellings[0]).String()
	if onlyUnix || printed == name {
		return []string{printed}
	}
	return []string{printed, name}
}

// owns reports whether a single-person client matches the given Unix user, and no other Unix user.
func (s *nameResolver) owns(user string, c *config.Client) (owns bool) {
	for _, m := range c.Match {
		if !isUnix(m) {
			continue
		}
		if owns = m.UnixUser != "" && slices.Contains(s.lookUp(user), m.UnixUser); !owns {
			return false
		}
	}
	return owns
}

// unverified returns an error if the revoked names, which no caller has used, may be misspelled.
func (s *nameResolver) unverified(names []string) error {
	why := "this system knows no such user now"
	if s.failed != nil {
		why = s.failed.Error()
	} else if slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(s.unknown, name) }) {
		return nil
	}
	return fmt.Errorf("%s is revoked, but only in this spelling, which cannot be verified: %s. "+
		"Unless the account was deleted, repeat the command when getent passwd finds the user, or use the name that kuberelay status shows", strings.Join(names, ", "), why)
}

// PersonName returns a person's name with its prefix. For a Unix user, it uses the system's spelling. If
// client is not empty, only that client's people count.
func (s *Service) PersonName(ctx context.Context, client, person string) (string, error) {
	resolver := s.newNameResolver(ctx)
	clients := s.o.Aliases().Clients()
	for i := range clients {
		c := &clients[i]
		if name := revocable.OfPerson(c.Name, person).String(); (client == "" || client == c.Name) && s.configured(name) == nil {
			if printed := resolver.person(name)[0]; printed != name {
				return revocable.Name(printed).Person(), nil
			}
		}
	}
	if resolver.failed != nil {
		return "", fmt.Errorf("cannot look up the user %s: %w; try again", person, resolver.failed)
	}
	return person, nil
}
