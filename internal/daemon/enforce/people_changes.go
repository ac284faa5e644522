package enforce

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// move says that people who authenticate by one method get another client name or prefix.
type move struct {
	from, to   *config.Client // both have people
	method     identify.Method
	sameClient bool   // to is from, perhaps renamed
	only       string // the person, if a match for one person has moved between clients
}

// moves returns all changes of people's names, except those of people.claim: there, the new name does not
// follow from the old one.
func (changes *clientChanges) moves() (all []move) {
	seen := make(map[move]bool)
	for i := range changes.next.Clients {
		to := &changes.next.Clients[i]
		for _, match := range to.Match {
			if m, moved := changes.moveOf(match, to); moved && !seen[m] {
				seen[m] = true
				all = append(all, m)
			}
		}
	}
	return all
}

func (changes *clientChanges) moveOf(match identify.Match, to *config.Client) (m move, moved bool) {
	from := changes.previousClient(match)
	if from == nil && changes.renamed[to.Name] == nil { // the client's matches were edited
		from = changes.byName[to.Name]
	}
	if from == nil || from.People == nil || to.People == nil {
		return move{}, false
	}
	m = move{from: from, to: to, method: identify.UID, only: match.UnixUser}
	switch {
	case match.Certificate != nil:
		m.method = identify.Certificate
		m.only = match.Certificate.CommonName
	case match.OIDC != nil:
		if cmp.Or(from.People.Claim, "sub") != cmp.Or(to.People.Claim, "sub") {
			return move{}, false
		}
		m.method = identify.OIDC
	}
	if from.Name == to.Name || slices.Contains(changes.renamed[from.Name], to) {
		m.sameClient = true
		m.only = ""
	}
	return m, from.Name != to.Name || m.changesPrefix()
}

func (m move) changesPrefix() bool { return m.from.People.Prefix != m.to.People.Prefix }

// peopleChanges finds the new names of revoked people.
type peopleChanges struct {
	clients                    *clientChanges
	moves                      []move
	next                       *identify.Directory
	revokedBefore, revokedNext *identify.RevokedPeople
	byPerson                   map[string][]decision.Revocation // by the name after the slash
	hasUIDClient               bool                             // a next client without people has a uid match
}

func comparePeople(clients *clientChanges, before, next *identify.Directory, revoked []decision.Revocation) *peopleChanges {
	p := &peopleChanges{clients: clients, moves: clients.moves(), next: next, byPerson: make(map[string][]decision.Revocation)}
	var names []string
	for _, r := range revoked {
		person := revocable.Name(r.Client).Person()
		p.byPerson[person] = append(p.byPerson[person], r)
		names = append(names, r.Client)
	}
	p.revokedBefore = before.RevokedPeople(slices.Values(names))
	p.revokedNext = next.RevokedPeople(slices.Values(names))
	p.hasUIDClient = slices.ContainsFunc(clients.next.Clients, func(c config.Client) bool {
		return c.People == nil && slices.ContainsFunc(c.Match, func(m identify.Match) bool { return m.UID != nil })
	})
	return p
}

// newNames returns the names under which a revoked person has to be revoked too. It returns as few as
// possible, because an operator has to lift each.
func (p *peopleChanges) newNames(r decision.Revocation) (names []string) {
	client, person, isPerson := revocable.Name(r.Client).Split()
	if !isPerson {
		return nil
	}
	var added *identify.RevokedPeople
	for _, m := range p.movesOf(client, person) {
		newPerson := m.to.People.Prefix + strings.TrimPrefix(person, m.from.People.Prefix)
		name := revocable.OfPerson(m.to.Name, newPerson).String()
		if p.next.CheckPerson(m.to.Name, newPerson) != nil || len(added.OfMethod(name, m.method)) > 0 {
			continue
		}
		if p.needsName(r.Client, m, name) && !p.isResultOf(r, m) {
			names = append(names, name)
			added = p.next.RevokedPeople(slices.Values(names))
		}
	}
	return names
}

// movesOf returns the moves that may include a person, beginning with those of the person's own client.
func (p *peopleChanges) movesOf(client, person string) []move {
	prefix := ""
	if c := p.clients.byName[client]; c != nil && c.People != nil && strings.HasPrefix(person, c.People.Prefix) {
		prefix = c.People.Prefix
	}
	var own, others []move
	for _, m := range p.moves {
		name, fits := strings.CutPrefix(person, m.from.People.Prefix)
		switch {
		case !fits, len(m.from.People.Prefix) < len(prefix):
		case m.only != "" && !identify.SamePerson(m.only, name):
		case m.from.Name == client && m.sameClient:
			own = append(own, m)
		default:
			others = append(others, m)
		}
	}
	return append(own, others...)
}

// needsName reports whether a revocation needs the new name in order to hold after a move.
func (p *peopleChanges) needsName(revoked string, m move, name string) bool {
	client, person, _ := revocable.Name(revoked).Split()
	own := m.from.Name == client && m.sameClient
	switch {
	case own && m.changesPrefix():
		return true
	case own && m.method == identify.UID && p.hasUIDClient: // uids are resolved only for a configured client
		return true
	case !slices.Contains(p.revokedBefore.OfMethod(revocable.OfPerson(m.from.Name, person).String(), m.method), revoked):
		return false // a namesake
	case !slices.Contains(p.revokedNext.OfMethod(name, m.method), revoked):
		return true
	}
	// If no client defines the old prefix, a later edit could change how the old name is read.
	return m.changesPrefix() && m.from.People.Prefix != "" && p.next.CheckPerson(client, person) != nil
}

// isResultOf reports whether a revocation already has the name that a move gives to another one. That
// happens if a peer has reloaded first. Otherwise each host would add the prefix once more.
func (p *peopleChanges) isResultOf(r decision.Revocation, m move) bool {
	person := revocable.Name(r.Client).Person()
	name, fits := strings.CutPrefix(person, m.to.People.Prefix)
	if !fits || len(m.to.People.Prefix) <= len(m.from.People.Prefix) {
		return false
	}
	return slices.ContainsFunc(p.byPerson[m.from.People.Prefix+name], func(original decision.Revocation) bool {
		return original.Until.Equal(r.Until) && original.Reason == r.Reason
	})
}
