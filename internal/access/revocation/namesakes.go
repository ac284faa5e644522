package revocation

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
)

func impersonates(c *config.Client, user string) bool {
	return slices.ContainsFunc(c.Grants, func(g config.Grant) bool { return g.Impersonate.User == user })
}

// active returns the revocation of a name, or nil if none is in effect.
func (s *Service) active(name string) *decision.Revocation {
	for _, r := range s.o.Store.Snapshot().Revoked {
		if r.Client == name && s.o.Store.IsRevoked(name) {
			return &r
		}
	}
	return nil
}

// joint reports whether one command may have made both revocations. Either may be nil.
func joint(a, b *decision.Revocation) bool {
	return a != nil && b != nil && a.Until.Equal(b.Until) && a.Reason == b.Reason
}

// peopleWith returns the CLIENT/PERSON names to which an order for a client applies too. A client that
// impersonates its own name is that user, who may also log in as one of a group's people. before is the
// client's revocation before the order, or nil. A separate revocation is only ever extended.
func (s *nameResolver) peopleWith(c *config.Client, o admin.RevokeOrder, before *decision.Revocation) (names []string) {
	if c.People != nil || !impersonates(c, c.Name) {
		return nil
	}
	people := slices.DeleteFunc(s.candidatesFor(c.Name, o.Lift), func(name string) bool { return !revocable.Name(name).IsPerson() })
	if o.Lift {
		return slices.DeleteFunc(s.revokedFor(people), func(name string) bool { return !joint(s.active(name), before) })
	}
	return slices.DeleteFunc(s.withoutCovered(people), func(name string) bool {
		own := s.active(name)
		return own != nil && !joint(own, before) && !decision.Shortens(own.Until, o.Until)
	})
}

// namesakes returns the clients and people who have a client's name as their user name, and are not
// revoked. They may be somebody else, so only the operator can decide.
func (s *nameResolver) namesakes(c *config.Client) []string {
	// With its own credential, the client is an unknown user, who may well have the client's name.
	hasOwnCredential := slices.ContainsFunc(c.Grants, func(g config.Grant) bool { return g.Impersonate.User == "" })
	mayBeUser := c.People == nil && hasOwnCredential
	access := s.o.Access.Load()
	return s.withoutCovered(slices.DeleteFunc(s.candidatesFor(c.Name, false), func(name string) bool {
		if access.RevocationOf(name, time.Now()) != "" {
			return true
		}
		// Any name is a possible person, so there must be a reason to think that this one exists.
		return !mayBeUser && s.mayNotExist(name)
	}))
}

// mayNotExist reports whether a name is that of a person who has not called lately.
func (s *Service) mayNotExist(name string) bool {
	return revocable.Name(name).IsPerson() && !s.enforcer.HasCalled(name)
}
