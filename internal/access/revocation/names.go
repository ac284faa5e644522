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
	"github.com/kuberelay/kuberelay/internal/access/grant"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

// nameOf converts an operator's input to the name under which a revocation is stored. It removes any secret.
func (s *Service) nameOf(typed string) string {
	directory := s.o.Access.Load().Directory
	return identify.CleanName(directory.Scrub(directory.NameOfToken(typed)))
}

// revocable returns an error unless a name can be revoked and lifted.
func (s *Service) revocable(name string) error {
	err := s.configured(name)
	if err == nil || s.remembered(name) {
		return nil
	}
	if _, unlisted := errors.AsType[*admin.NotFoundError](err); unlisted && s.enforcer.Peers.Enabled() {
		return fmt.Errorf("%w. If it was removed, run the command on a host that still lists it", err)
	}
	return err
}

// remembered reports whether a name is revoked, or has been a client's since this process started. Other hosts
// may still serve such a client.
func (s *Service) remembered(name string) bool {
	return s.enforcer.WasClient(name) || s.o.Store.IsRevoked(name)
}

// configured returns an error unless the name is a client's, or is a well-formed name of a person or credential.
func (s *Service) configured(name string) (err error) {
	a := s.o.Access.Load()
	switch client, person, one := revocable.Name(name).Split(); {
	case strings.Contains(name, secret.Redacted):
		err = errors.New("the name has a secret in it: to revoke a token, give it alone, best on standard input (kuberelay revoke -)")
	case revocable.Name(name).IsCredential():
		err = identify.CheckCredentialName(name)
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

// matchable returns an error if the configuration shows that no caller or approver can have the name. A
// name that is already revoked always passes, so that its end time can be changed.
func (s *Service) matchable(ctx context.Context, name string) error {
	known := s.o.Aliases()
	access := s.o.Access.Load()
	d := access.Directory
	if _, revoked := access.Revoked.Until[name]; revoked {
		return nil
	}
	if uid, is := revocable.Name(name).UID(); is {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		// The lookup also finds the persons whose grants have to end.
		if user, _ := grant.UserOf(ctx, d, uid); ctx.Err() != nil || known.Approves(user) {
			return nil
		}
	}
	if revocable.Name(name).IsCredential() {
		return d.CheckPresentable(name)
	}
	client, _, one := revocable.Name(name).Split()
	if c := known.Client(client); one && c != nil && c.People != nil {
		return canName(c, d.Unprefixed(name))
	}
	return nil
}

// canName returns an error if none of a client's matches can yield the person's name, which is given
// without its prefix.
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
