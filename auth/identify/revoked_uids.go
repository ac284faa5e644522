package identify

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// Hosts may give the same uid to different accounts. So the revocation of a uid records its account, and refuses that
// account on every host. docs/adr/0011 has the reasons.

// AccountOf returns the name of the Unix user who has a uid, or "" if that is unknown. It waits for the system's user
// database, no longer than ctx allows.
func (d *Directory) AccountOf(ctx context.Context, uid uint32) string {
	if m, err := d.system.members.of(ctx, uid); err == nil {
		return m.name
	}
	for _, u := range d.users {
		if u.absent == nil && u.uid == uid {
			return cmp.Or(d.system.users.get(u.name).name, u.name)
		}
	}
	return ""
}

// AccountOfToken returns the Unix user for whom another host has minted a token, since the uid in it may be somebody
// else's here. It returns "" if the uid can be trusted, and for text that is no such token.
func (d *Directory) AccountOfToken(text string) (string, error) {
	token, _ := tokenIn(text)
	m := parseMinted(token)
	if m == nil {
		return "", nil
	}
	client, _, isPerson := revocable.Name(m.client).Split()
	if isPerson && d.people[client] != nil {
		return d.Unprefixed(m.client), nil
	}
	mintedHere := d.minter != nil && d.minter.verify(token) != nil
	if mintedHere || d.numbers[m.uid] == client {
		return "", nil
	}
	users := revocable.Accounts(revocable.Record("").With(d.entriesOf(client)...))
	if len(users) == 1 && !slices.Contains(slices.Collect(maps.Values(d.unixGroups)), client) {
		return users[0], nil
	}
	return "", errors.New("this host has not issued that token, and cannot tell whose it is: run the command on the host that issued it")
}

// indexAccounts indexes the revocation of a uid that has a record.
func (r *RevokedPeople) indexAccounts(name string, uid uint32, record revocable.Record) {
	accounts := revocable.Accounts(record)
	r.accounts = append(r.accounts, accounts...)
	_, byNumber := r.d.numbers[uid]
	hadNumberHere := slices.Contains(record.Entries(), revocable.UIDEntry(uid, ""))
	if len(accounts) > 0 && !byNumber && !hadNumberHere {
		r.onlyAccounts[name] = true
	}
}

// SparesNumber reports whether a revoked name such as uid:1001 applies only to its recorded account, and not to
// whoever has that number on this host.
func (r *RevokedPeople) SparesNumber(name string) bool { return r != nil && r.onlyAccounts[name] }

// LocalUID returns the uid of a recorded account on this host, as [RevokedPeople.ResolveUsers] has found it.
func (d *Directory) LocalUID(record revocable.Record) (uid uint32, found bool) {
	for _, name := range revocable.Accounts(record) {
		if r := d.system.revoked.ids.get(name); r.err == nil {
			return r.id, true
		}
	}
	return 0, false
}

// ownClients returns an entry for the client that matches a revoked Unix user by number, if there is one. With that
// entry, the user stays refused while the account cannot be looked up.
func (d *Directory) ownClients(user string) []revocable.Entry {
	if r := d.system.revoked.ids.get(user); r.err == nil && d.isUIDClient(r.id) {
		return []revocable.Entry{revocable.UIDEntry(r.id, d.numbers[r.id])}
	}
	return nil
}
