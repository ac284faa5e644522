package revocation

import (
	"context"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/daemon/enforce"
)

// ownerOf returns whose credential an order names. A uid that is revoked already keeps its account, because the
// operator may be repeating the command on a host where the number is somebody else's.
func (s *Service) ownerOf(ctx context.Context, name, unixUser string) enforce.Owner {
	uid, isUID := revocable.Name(name).UID()
	switch {
	case !isUID:
		return enforce.Owner{Client: s.o.Owner(revocable.Name(name))}
	case unixUser != "" || len(revocable.Accounts(s.o.Store.RecordOf(name))) > 0:
		return enforce.Owner{UnixUser: unixUser}
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if account := s.o.Access.Load().Directory.AccountOf(ctx, uid); account != "" {
		return enforce.Owner{UnixUser: account, UID: uid}
	}
	return enforce.Owner{} // every host refuses the number
}
