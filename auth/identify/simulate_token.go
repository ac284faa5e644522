package identify

import (
	"maps"
	"slices"
	"time"
)

// A match may read claims besides the name and the groups, such as hd. The simulation cannot know those, so it
// tries a token without them, and one that meets each such match.

// tryIssuer adds the attempts with the ID tokens that an issuer may give the person.
func (s *Simulation) tryIssuer(issuer *rules, p Person) {
	for _, audience := range slices.Sorted(maps.Keys(issuer.audiences)) {
		description := "with an ID token of " + issuer.issuer.url
		if len(issuer.audiences) > 1 {
			description += " for " + audience
		}
		all := slices.DeleteFunc(slices.Clone(issuer.all), func(r *rule) bool { return r.settings.Audience != audience })
		token := &idToken{issuer: issuer.issuer, subject: p.Name, claims: s.claimsOf(p, all)}
		token.expires = s.Directory.now().Add(time.Hour)
		token.claims["aud"] = claimOf(audience)
		s.try(description, token)
		s.tryOtherClaims(description, token, all)
	}
}

// claimsOf returns those claims of a person that the rules read, and that follow from the name and the groups.
func (s *Simulation) claimsOf(p Person, all []*rule) map[string]claim {
	claims := map[string]claim{"email_verified": claimOf(true)}
	for _, r := range all {
		if people := s.Directory.people[r.client]; people != nil {
			claims[people.claim()] = claimOf(p.Name)
		}
		for _, c := range r.conditions {
			declaredList := r.lists && len(r.conditions) == 1
			switch {
			case isList(c.claim), declaredList:
				claims[c.claim] = claim{aList, p.Groups}
			case namesIndividual(c.claim) && c.allows(p.Name):
				claims[c.claim] = claimOf(p.Name)
			}
		}
	}
	return claims
}

func namesIndividual(claim string) bool {
	return isSingle(claim) || slices.Contains(userEditableClaims, claim)
}

// tryOtherClaims adds an attempt for each rule that lacks only unknown claims. A rule for another individual,
// such as one job, gets none, or each would make the person's result depend on it.
func (s *Simulation) tryOtherClaims(description string, token *idToken, all []*rule) {
	hasPeople := func(r *rule) bool { return s.Directory.people[r.client] != nil }
	issuerHasPeople := slices.ContainsFunc(all, hasPeople)
	tried := make(map[string]bool)
	for _, r := range all {
		unmet := slices.DeleteFunc(slices.Clone(r.conditions), func(c condition) bool { return c.holds(token) })
		isKnown := func(c condition) bool { return token.claims[c.claim].kind != absent }
		if len(unmet) == 0 || slices.ContainsFunc(unmet, isKnown) {
			continue
		}
		forIndividual := slices.ContainsFunc(unmet, func(c condition) bool { return !c.pattern && namesIndividual(c.claim) })
		partlyMet := len(unmet) < len(r.conditions)
		mayBePersons := hasPeople(r) || (partlyMet && !forIndividual)
		switch text := allOf(unmet); {
		case mayBePersons && !tried[text]:
			tried[text] = true
			s.try(description+" that has "+text, token.with(unmet))
		case !mayBePersons && issuerHasPeople:
			s.Undecided = append(s.Undecided, r.client)
		}
	}
}

// with returns a copy of a made-up token that meets further conditions. A pattern matches its own text.
func (t *idToken) with(conditions []condition) *idToken {
	other := &idToken{issuer: t.issuer, subject: t.subject, expires: t.expires, claims: maps.Clone(t.claims)}
	for _, c := range conditions {
		other.claims[c.claim] = claimOf(c.value)
	}
	return other
}
