// Package revocation has the rules by which operators revoke a client, a person or a client credential, and lift
// revocations. Package decision stores the revocations, and package enforce applies them.
package revocation

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/access/enforce"
	"github.com/kuberelay/kuberelay/internal/access/grant"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// Options are the dependencies of a [Service]. All are required.
type Options struct {
	Store   *decision.Store
	Access  *atomic.Pointer[accesscontrol.Access] // the current access rules; the service only reads them
	Aliases func() grant.Aliases
	// Owner returns the client of a certificate or token, given its name; "" if that is unknown.
	Owner func(revocable.Name) string
	// Certificate returns a certificate that is on record and its CA, given its name; otherwise nil.
	Certificate func(revocable.Name) (leaf, ca *x509.Certificate)
}

// Service creates and lifts revocations. It is safe for concurrent use.
type Service struct {
	o        Options
	enforcer *enforce.Enforcer
}

// New returns a service whose decisions the enforcer applies.
func New(enforcer *enforce.Enforcer, o Options) *Service { return &Service{o, enforcer} }

// Revoke revokes a name on behalf of the embedding program, and returns how many requests that has
// ended. The zero time means until [Service.Lift].
func (s *Service) Revoke(name string, until time.Time, reason string) (ended int, err error) {
	d := s.o.Access.Load().Directory
	o := admin.RevokeOrder{Client: s.nameOf(name), Until: until, Reason: d.Scrub(reason)}
	if o.UnixUser, err = d.AccountOfToken(name); err != nil {
		return 0, err
	}
	effect, _, err := s.revoke(context.Background(), o, permitted)
	return effect.Ended, err
}

// Order executes a revoke command from the control socket, and reports its effect on each host. The command
// may name somebody by their Kubernetes user name.
func (s *Service) Order(ctx context.Context, o admin.RevokeOrder) (admin.Revoked, error) {
	typed := s.nameOf(o.Client)
	resolver := s.newNameResolver(ctx)
	names := resolver.resolve(typed, o.Lift)
	before := s.active(typed)
	records := s.o.Access.Load().Revoked.Records
	done, err := s.order(ctx, o, names[0])
	client := s.o.Aliases().Client(typed)
	if client != nil { // only now, so that a client's revocation never waits for the system's user database
		resolver = s.newNameResolver(ctx)
		names = append(names, resolver.peopleWith(client, o, before)...)
	}
	for _, name := range names[1:] { // continue after an error, which may just be a full disk
		next := o
		if own := s.active(name); client != nil && own != nil && !joint(own, before) {
			next.Reason = own.Reason // so that lifting the client leaves this revocation
		}
		further, failed := s.order(ctx, next, name)
		AddEffect(&done, further)
		err = errors.Join(err, failed)
	}
	done.Also = strings.Join(names[1:], ", ")
	if o.Lift && err == nil {
		done.Remaining = s.remaining(ctx, names, records)
	}
	if !o.Lift {
		done.Similar = cmp.Or(done.Similar, s.similarClient(typed))
		done.Unsaved = !s.o.Store.HasFile()
	}
	if revocable.Name(typed).Kind() == revocable.UID && !o.Lift {
		done.UnixUser = strings.Join(revocable.Accounts(s.o.Store.RecordOf(typed)), ", ")
	}
	if client != nil && !o.Lift {
		done.Namesakes = resolver.namesakes(client)
		done.Served = slices.DeleteFunc(slices.Clone(done.Namesakes), s.mayNotExist)
	}
	if doubt := resolver.unverified(names); doubt != nil && err == nil && !o.Lift && done.Unseen && done.Similar == "" {
		err = &admin.InvalidError{Err: doubt}
	}
	return done, err
}

// AddEffect merges into done the result for a further name of the same user.
func AddEffect(done *admin.Revoked, further admin.Revoked) {
	done.Cut += further.Cut
	if further.Ended != nil {
		earlier := cmp.Or(done.Ended, new(admin.EndedShells))
		done.Ended = &admin.EndedShells{Shells: slices.Concat(earlier.Shells, further.Ended.Shells)}
	}
	done.Unshared += further.Unshared
	done.Unseen = done.Unseen && further.Unseen
	done.Similar = cmp.Or(done.Similar, further.Similar)
	if done.Hosts == nil || further.Hosts == nil {
		return
	}
	var both []admin.HostEffect
	for _, h := range done.Hosts.Applied {
		i := slices.IndexFunc(further.Hosts.Applied, func(other admin.HostEffect) bool { return other.Host == h.Host })
		if i < 0 {
			done.Hosts.Silent = append(done.Hosts.Silent, h.Host)
			continue
		}
		more := further.Hosts.Applied[i]
		h.Ended += more.Ended
		h.Used = h.Used || more.Used
		h.Unknown = h.Unknown || more.Unknown
		h.Unsaved = h.Unsaved || more.Unsaved
		h.Mistimed = h.Mistimed || more.Mistimed
		both = append(both, h)
	}
	done.Hosts.Applied = both
}

// order implements [Service.Order] for one resolved name.
func (s *Service) order(ctx context.Context, o admin.RevokeOrder, name string) (done admin.Revoked, err error) {
	o.Client = name
	done = admin.Revoked{Client: name, Until: o.Until}
	may := func() error {
		return &admin.InvalidError{Err: fmt.Errorf("%s has just been revoked for longer: repeat the command to shorten that", done.Client)}
	}
	if o.Lift { // a mistyped name may be a secret, and is not recorded
		if err := s.check(ctx, o); err != nil {
			return done, err
		}
	}
	if o.Lift || s.shortens(done.Client, o.Until) {
		if may, err = s.permit(ctx, o); err != nil {
			return done, err
		}
	}
	var here decision.Effect
	if o.Lift {
		var lifted bool
		lifted, err = s.lift(ctx, done.Client, may)
		done.Unchanged = !lifted
	} else {
		here, done.Omitted, err = s.revoke(ctx, o, may)
	}
	if err != nil || done.Unchanged {
		return done, err
	}
	done.Cut = here.Ended
	done.Unshared = s.o.Store.Snapshot().Unshared(done.Client)
	done.Hosts = s.enforcer.Peers.Hosts(ctx, gossip.Revoke, gossip.ClientID(done.Client), here)
	called := here.Used
	done.Similar = here.Similar
	if done.Hosts != nil {
		for _, h := range done.Hosts.Applied {
			called = called || h.Used
			done.Similar = cmp.Or(done.Similar, h.Similar)
		}
	}
	done.Unseen = !called && revocable.Name(done.Client).IsPerson()
	return done, nil
}

// CheckOrder returns the error with which [Service.Order] would refuse an order's name. It also refuses what could
// only be the name of a Unix user whom the system does not know, because that may be a typo.
func (s *Service) CheckOrder(ctx context.Context, o admin.RevokeOrder) error {
	if o.Client == "" {
		return errors.New("a name is empty")
	}
	typed := s.nameOf(o.Client)
	resolver := s.newNameResolver(ctx)
	names := resolver.resolve(typed, o.Lift)
	mayBeMeant := func(name string) bool { return !slices.Contains(resolver.unknown, name) || s.o.Store.IsRevoked(name) }
	if resolver.failed == nil && !slices.ContainsFunc(names, mayBeMeant) {
		return fmt.Errorf("%q is no client, and this system knows no such user: correct the name, or give it alone if the account was deleted", typed)
	}
	o.Client = names[0]
	return s.check(ctx, o)
}

// check returns an error unless an order's resolved name is valid.
func (s *Service) check(ctx context.Context, o admin.RevokeOrder) error {
	if err := s.revocable(o.Client); err != nil {
		return err
	}
	if err := s.checkAccount(ctx, o); err != nil || o.Lift || o.UnixUser != "" { // a token's uid may be another host's
		return err
	}
	if err := s.matchable(ctx, o.Client); err != nil {
		return &admin.InvalidError{Err: fmt.Errorf("nothing was revoked, because %s can match nobody on this host: %w", o.Client, err)}
	}
	return nil
}

// revoke stores and applies the revocation of a resolved name. omitted is as in [admin.Revoked].
func (s *Service) revoke(ctx context.Context, o admin.RevokeOrder, may permit) (effect decision.Effect, omitted admin.Omissions, err error) {
	if err := s.check(ctx, o); err != nil {
		return effect, nil, err
	}
	ctx = context.WithoutCancel(ctx) // an operator who loses the connection still wants the revocation
	owner := s.ownerOf(ctx, o)
	applied := false
	err = s.enforcer.Decide(ctx, func() error {
		if s.shortens(o.Client, o.Until) {
			if err := may(); err != nil {
				return err
			}
		}
		err := s.enforcer.Revoke(o.Client, owner, o.Until, o.Reason)
		applied = true
		omitted = listOmitted(s.enforcer.Omitted(o.Client))
		return errors.Join(err, s.enforcer.Commit())
	})
	if applied {
		effect = s.enforcer.Effect(decision.Target{Client: o.Client})
	}
	return effect, omitted, err
}

func listOmitted(owners map[revocable.Entry]string) (all admin.Omissions) {
	for entry, client := range owners {
		all = append(all, admin.Omission{Credential: entry.String(), Client: client})
	}
	slices.SortFunc(all, func(a, b admin.Omission) int { return cmp.Compare(a.Credential, b.Credential) })
	return all
}
