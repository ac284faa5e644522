package revocation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/daemon/grant"
)

// nameOf returns a name as revocations have it, without a secret.
func (s *Service) nameOf(typed string) string {
	directory := s.o.Access.Load().Directory
	return identify.CleanName(directory.Scrub(directory.NameOfToken(typed)))
}

// revocable returns an error unless a name is that of a client, or has the form of a person's or
// of evidence.
func (s *Service) revocable(name string) (err error) {
	a := s.o.Access.Load()
	switch client, person, one := strings.Cut(name, "/"); {
	case strings.Contains(name, secret.Redacted):
		err = errors.New("the name has a secret in it: to revoke a token, give it alone, best on standard input (kuberelay revoke -)")
	case identify.IsEvidence(name):
		err = identify.CheckEvidence(name)
	case a.Clients[client] == nil:
		return &admin.NotFoundError{Kind: "client", Name: client, Have: slices.Sorted(maps.Keys(a.Clients))}
	case one:
		err = a.Directory.CheckPerson(client, person)
	}
	if err != nil {
		return &admin.InvalidError{Err: err}
	}
	return nil
}

// lookupTimeout is how long a revocation waits for the system's user database.
const lookupTimeout = 500 * time.Millisecond

// matchable returns why nobody can call or approve under a name, as far as the configuration
// shows that. A revoked name can always be revoked again, until another time.
func (s *Service) matchable(ctx context.Context, name string) error {
	known, access := s.o.Aliases(), s.o.Access.Load()
	d := access.Directory
	if _, revoked := access.Revoked[name]; revoked {
		return nil
	}
	if uid, is := identify.UIDOf(name); is {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		// The lookup also finds the persons whose grants have to end.
		if user, _ := grant.UserOf(ctx, d, uid); ctx.Err() != nil || known.Approves(user) {
			return nil
		}
	}
	if identify.IsEvidence(name) {
		return d.CheckPresentable(name)
	}
	client, _, one := strings.Cut(name, "/")
	if c := known.Client(client); one && c != nil && c.People != nil {
		return canName(c, d.Unprefixed(name))
	}
	return nil
}

// canName returns why no match of a client gives a person the name, which is without the prefix.
func canName(c *config.Client, person string) error {
	var only []string
	for _, m := range c.Match {
		switch {
		case m.UnixUser != "":
			only = append(only, m.UnixUser)
		case m.Certificate != nil && m.Certificate.CommonName != "":
			only = append(only, m.Certificate.CommonName)
		case m.OIDC != nil && c.People.Claim == "email" && !strings.Contains(person, "@"):
			only = append(only, "e-mail addresses")
		default:
			return nil
		}
	}
	if slices.ContainsFunc(only, func(name string) bool { return identify.SamePerson(name, person) }) {
		return nil
	}
	return fmt.Errorf("the people of client %s have only these names: %s", c.Name, strings.Join(slices.Compact(only), ", "))
}
