package identify

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"maps"
	"slices"
	"time"
)

// Person is somebody whose client credentials [Simulate] makes up.
type Person struct {
	// Name is the Unix user name, the certificate's common name, or the ID token's claim that names people. It has
	// no [People.Prefix].
	Name string
	// Groups are the Unix groups, the certificate's organizations, or the values of the ID token's list claims.
	Groups []string
	// UID is the Unix user ID. Nil: one that no match has.
	UID *uint32
}

// Simulation says as which clients a [Person] would be authenticated.
type Simulation struct {
	// Directory has authenticated the attempts. Pass their identities to its [Directory.For]. It must not
	// authenticate real requests.
	Directory *Directory
	// Attempts has an entry for each client credential that the person may have, and that matches a client.
	Attempts []Attempt
	// Undecided are the clients that match an individual by something that the Person lacks, such as a uid.
	Undecided []string
}

// Attempt is the result of presenting one client credential.
type Attempt struct {
	// Credential describes the credential, as in "with a certificate".
	Credential string
	// Identity is the authenticated client, unless Refusal is set.
	Identity Identity
	// Refusal is why the request would get 401, or nil.
	Refusal *Refusal
}

// Simulate authenticates a person by each of the accepted methods, with the code that authenticates requests. It
// reads no file, and asks neither an issuer nor the system's user database, so names must be spelled as in the
// matches. The error is that of [NewDirectory].
func Simulate(ctx context.Context, clients []Client, issuers []IssuerConfig, accepted Accepted, p Person) (*Simulation, error) {
	keys := NewIssuers(nil)
	defer keys.Close()
	uid, system := simulatedUsers(clients, p)
	d, err := NewDirectory(clients, Options{
		Issuers: issuers, OIDC: keys, AwaitCAFiles: true, Users: system, LookupUser: system.Lookup,
	})
	if err != nil {
		return nil, err
	}
	s := &Simulation{Directory: d}
	if accepted.Has(UID) {
		if err := s.tryUID(ctx, uid); err != nil {
			return nil, err
		}
		if p.UID == nil {
			s.addNumberedClients(uid)
		}
	}
	if accepted.Has(Certificate) {
		leaf := &x509.Certificate{Subject: pkix.Name{CommonName: p.Name, Organization: p.Groups}}
		s.try("with a certificate", &certificate{leaf: leaf, issuer: leaf, notAfter: d.now().Add(time.Hour)})
	}
	if accepted.Has(OIDC) {
		for _, url := range slices.Sorted(maps.Keys(d.issuers)) {
			s.tryIssuer(d.issuers[url], p)
		}
	}
	slices.Sort(s.Undecided)
	s.Undecided = slices.Compact(s.Undecided)
	return s, nil
}

// try adds the attempt with a credential, unless that matches no client.
func (s *Simulation) try(description string, c credential) {
	if clients, _ := c.clients(s.Directory); len(clients) == 0 {
		return
	}
	a := authentication{d: s.Directory, now: s.Directory.now()}
	refusal := a.add(c)
	s.Attempts = append(s.Attempts, Attempt{Credential: description, Identity: a.identity, Refusal: refusal})
}

func (s *Simulation) tryUID(ctx context.Context, uid uint32) error {
	if _, err := s.Directory.system.members.of(ctx, uid); err != nil {
		return err
	}
	s.try("as a Unix user", &uidEntry{uid: uid})
	return nil
}

// addNumberedClients adds the clients of other uids to those that may be the person's. Only root has uid 0.
func (s *Simulation) addNumberedClients(own uint32) {
	for uid, client := range s.Directory.numbers {
		if uid != own && uid != 0 {
			s.Undecided = append(s.Undecided, client)
		}
	}
}

// madeUpUID is a uid that no real account has. Further made-up IDs count down from it.
const madeUpUID = noUID - 1

// reservedUIDs are the users whom no group matches.
var reservedUIDs = map[string]uint32{"root": 0, "nobody": overflowUID}

// simulatedUsers returns the person's uid, and a user database with the person and all configured names.
func simulatedUsers(clients []Client, p Person) (uid uint32, u *Users) {
	uid, known := reservedUIDs[p.Name]
	switch {
	case p.UID != nil:
		uid = *p.UID
	case !known:
		uid = madeUpUID
	}
	names := unixNamesOf(clients)
	users := madeUpAccounts(names.users)
	for i := range users {
		if users[i].name == p.Name {
			users[i].id = uid
		}
	}
	u = NewUsers()
	u.users.store(names.users, users, time.Now())
	u.groups.store(names.groups, madeUpAccounts(names.groups), time.Now())
	m := member{name: p.Name, groups: slices.Sorted(slices.Values(p.Groups))}
	for _, group := range p.Groups {
		if r := u.groups.get(group); r.err == nil {
			m.gids = append(m.gids, r.id)
		}
	}
	u.members = newMemberships(func(context.Context, uint32, member) (member, error) { return m, nil }, lookupTimeout)
	u.named = u.members
	return uid, u
}

func madeUpAccounts(names []string) []resolution {
	all := make([]resolution, len(names))
	for i, name := range names {
		all[i].account = account{name: name, id: madeUpUID - 1 - uint32(i)}
	}
	return all
}
