package revocation

import (
	"context"
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/access/enforce"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// ownerOf returns whose credential an order names. If a uid has no known account, every host refuses the number.
func (s *Service) ownerOf(ctx context.Context, o admin.RevokeOrder) enforce.Owner {
	uid, isUID := revocable.Name(o.Client).UID()
	switch {
	case !isUID:
		return enforce.Owner{Client: s.o.Owner(revocable.Name(o.Client))}
	case o.UnixUser != "":
		return enforce.Owner{UnixUser: o.UnixUser}
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if account := s.o.Access.Load().Directory.AccountOf(ctx, uid); account != "" {
		return enforce.Owner{UnixUser: account, UID: uid}
	}
	return enforce.Owner{}
}

// checkAccount refuses an order about a uid that is revoked for somebody else, as happens if hosts' uids differ. Two
// people must not share a revocation, or ending one's would end the other's. A lift by number means the revocation as it is.
func (s *Service) checkAccount(ctx context.Context, o admin.RevokeOrder) error {
	record := s.o.Store.CoversHere(o.Client)
	revoked := revocable.Accounts(record)
	if revocable.Name(o.Client).Kind() != revocable.UID || len(revoked) == 0 || o.Lift && o.UnixUser == "" {
		return nil
	}
	owner := s.ownerOf(ctx, o)
	renamed := owner.UID != 0 && slices.Contains(record.Entries(), revocable.UIDEntry(owner.UID, ""))
	if owner.UnixUser == "" || renamed || slices.Contains(revoked, owner.UnixUser) {
		return nil
	}
	return &admin.InvalidError{Err: fmt.Errorf("nothing was changed, because %s is revoked for the Unix user %q, and here it means %q: "+
		"give the name of the user whom you mean", o.Client, revoked[0], owner.UnixUser)}
}
