package doctor

import (
	"context"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// RevocationsOfClient returns the revocations in a status that refuse any credential of a client of cfg. The
// running process need not have loaded cfg yet.
func RevocationsOfClient(ctx context.Context, cfg *config.Configuration, status []admin.ClientStatus, client string) ([]string, error) {
	if !slices.ContainsFunc(status, func(c admin.ClientStatus) bool { return c.Revoked }) {
		return nil, nil
	}
	clients, done, err := clientDirectory(cfg)
	defer done()
	if err != nil {
		return nil, err
	}
	access := accessOf(clients, status)
	access.Revoked.People.ResolveUsers(DefaultTimeout, func() {})
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	return access.RevocationsOfName(ctx, client, ""), nil
}

// revocationsOfIdentities returns the revocations in a status that refuse any of the identities.
func revocationsOfIdentities(clients *identify.Directory, status []admin.ClientStatus, all []identify.Identity) (names []string) {
	access := accessOf(clients, status)
	for _, id := range all {
		names = slices.Concat(names, access.Revocations(&id, time.Now()), access.Revoked.Renamed[id.Name()])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// accessOf rebuilds the revocations of a running process, so that the listeners' own check can be applied.
func accessOf(clients *identify.Directory, status []admin.ClientStatus) *accesscontrol.Access {
	a := &accesscontrol.Access{Directory: clients}
	a.Revoked = accesscontrol.Revocations{
		Until:   make(map[string]time.Time),
		Records: make(map[string]revocable.Record), Renamed: make(map[string][]string),
	}
	for _, c := range status {
		if c.RevokedAs != "" { // only the process knows the later names of a revoked client, or of a revoked person's
			a.Revoked.Renamed[c.Name] = []string{c.RevokedAs}
		}
		if c.Revoked && c.RevokedAs == "" {
			a.Revoked.Until[c.Name] = c.RevokedUntil
			a.Revoked.Records[c.Name] = revocable.Record(c.Covers)
		}
	}
	a.Revoked.People = clients.Revoked(a.Revoked.Records)
	return a
}
