package revocation

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/access/grant"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// Lift ends a revocation on behalf of the embedding program.
func (s *Service) Lift(name string) error {
	_, err := s.lift(context.Background(), s.nameOf(name), permitted)
	return err
}

func (s *Service) lift(ctx context.Context, client string, may permit) (lifted bool, err error) {
	err = s.enforcer.Decide(ctx, func() error {
		if err := may(); err != nil {
			return err
		}
		if err := s.revocable(client); err != nil {
			return err
		}
		revoked := s.o.Store.IsRevoked(client)
		if err := s.o.Store.Unrevoke(client); err != nil {
			return err
		}
		lifted = revoked
		if err := s.enforcer.Commit(); lifted || err != nil {
			return err
		}
		// other equals client if a peer has revoked the client just now.
		if other := s.o.Access.Load().RevocationOf(client, time.Now()); other != "" && other != client {
			return &admin.InvalidError{Err: fmt.Errorf("%s is refused because %s is revoked: repeat the command with that name",
				client, other)}
		}
		return nil
	})
	return lifted, err
}

// remainingTimeout bounds the lookups of Unix users after a lift, which only improve its message.
const remainingTimeout = 2 * time.Second

// remaining returns the revocations that still refuse a credential of any of the lifted names. records are those
// from before the lift.
func (s *Service) remaining(ctx context.Context, lifted []string, records map[string]revocable.Record) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, remainingTimeout)
	defer cancel()
	for _, name := range lifted {
		names = append(names, s.o.Access.Load().RevocationsOfName(ctx, name, records[name])...)
		names = append(names, s.cutoffsOf(revocable.Name(name))...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// cutoffsOf returns the revoked cutoffs that cover a certificate on record.
func (s *Service) cutoffsOf(certificate revocable.Name) (names []string) {
	leaf, ca := s.o.Certificate(certificate)
	if leaf == nil {
		return nil
	}
	for name := range s.o.Access.Load().Revoked.Until {
		if cutoff, is := revocable.CutoffOf(revocable.Name(name)); is && cutoff.Covers(leaf, ca) && s.o.Store.IsRevoked(name) {
			names = append(names, name)
		}
	}
	return names
}

// A permit checks that the operator may lift or shorten a revocation. It is called under the enforcer's
// lock, so that the operator cannot be revoked between the check and the change.
type permit func() error

func permitted() error { return nil }

// shortens reports whether the client already has a revocation that ends later than until. The zero time
// means no end.
func (s *Service) shortens(client string, until time.Time) bool {
	before, revoked := s.o.Store.RevokedUntil(client)
	return revoked && decision.Shortens(until, before)
}

// permit prepares to lift or shorten a revocation. It records the operation with o.Record, and returns a
// function that fails if the operator is revoked.
func (s *Service) permit(ctx context.Context, o admin.RevokeOrder) (permit, error) {
	check, err := s.unrevoked(ctx, o.Users, "lift or shorten a revocation")
	if err != nil {
		return nil, err
	}
	return check, o.Record()
}

// RefuseRevoked returns an error if an operator is revoked. uids identify the user of the operator's
// process and the login user, which differ under sudo. action is what the operator wants to do, such as
// "read recordings".
func (s *Service) RefuseRevoked(ctx context.Context, uids []uint32, action string) error {
	check, err := s.unrevoked(ctx, uids, action)
	if err != nil {
		return err
	}
	return check()
}

// unrevoked looks up the Unix users, and returns a function that fails if any of them is revoked. root and
// kuberelay's own user are exempt: both can rewrite the state file, and they must be able to restore
// access if all users are revoked.
func (s *Service) unrevoked(ctx context.Context, uids []uint32, action string) (permit, error) {
	var users []grant.Approver
	for _, uid := range uids {
		if uid == 0 || int64(uid) == int64(os.Geteuid()) {
			continue
		}
		user, err := grant.UserOf(ctx, s.o.Access.Load().Directory, uid)
		if err != nil {
			return nil, &admin.InvalidError{Err: fmt.Errorf("nobody who is revoked may %s: %w", action, err)}
		}
		users = append(users, user)
	}
	return func() error {
		for _, user := range users {
			if name := s.o.Aliases().RevocationOf(user); name != "" {
				return &admin.InvalidError{Err: fmt.Errorf("you (%s) are revoked as %s, and cannot %s: ask another operator, or log in as root",
					user, name, action)}
			}
		}
		return nil
	}, nil
}
