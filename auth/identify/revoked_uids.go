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

// indexAccounts indexes the revocation of a uid that has a record. It spares the number if the account has another one
// here, and until the first lookup can tell. If the account is not found, it may have another name.
func (r *RevokedPeople) indexAccounts(name string, uid uint32, record revocable.Record) {
	accounts := revocable.Accounts(record)
	r.accounts = append(r.accounts, accounts...)
	entries := record.Entries()
	if _, byNumber := r.d.numbers[uid]; byNumber || slices.Contains(entries, revocable.UIDEntry(uid, "")) {
		return
	}
	hadOther := slices.ContainsFunc(entries, func(e revocable.Entry) bool { return e.Source == revocable.FromUID })
	mayExist := slices.ContainsFunc(accounts, func(account string) bool {
		lookup := r.d.system.revoked.ids.get(account)
		return lookup.err == nil || lookup.asked.IsZero()
	})
	r.onlyAccounts[name] = hadOther || mayExist
}

// SparesNumber reports whether a revoked name such as uid:1001 applies only to its recorded account, and not to
// whoever has that number on this host.
func (r *RevokedPeople) SparesNumber(name string) bool { return r != nil && r.onlyAccounts[name] }

// LocalUIDs returns entries for the uids that a record's Unix users have on this host, as far as
// [RevokedPeople.ResolveUsers] has found them. With these, a user stays refused while the account cannot be looked up.
// For a revoked uid, they apply to every client. For any other name, they apply only to the client that matches the uid
// by number, because the system may give it to somebody else.
func (d *Directory) LocalUIDs(name string, record revocable.Record) (entries []revocable.Entry) {
	for _, account := range revocable.Accounts(record) {
		switch r := d.system.revoked.ids.get(account); {
		case r.err != nil:
		case revocable.Name(name).Kind() == revocable.UID:
			entries = append(entries, revocable.UIDEntry(r.id, ""))
		case d.isUIDClient(r.id):
			entries = append(entries, revocable.UIDEntry(r.id, d.numbers[r.id]))
		}
	}
	return entries
}
