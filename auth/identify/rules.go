package identify

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/wildcard"
)

// condition is a match's requirement for one claim.
type condition struct {
	claim, value string
	pattern      bool
	field        string // the field of the match that holds the condition
}

func (c condition) allows(value string) bool {
	if c.value == value {
		return true
	}
	return c.pattern && wildcard.Match(c.value, value)
}

func (c condition) holds(t *idToken) bool {
	return slices.ContainsFunc(t.claims[c.claim].values, c.allows)
}

// String returns the claim and the value.
func (c condition) String() string {
	if c.pattern {
		return fmt.Sprintf("%s like %q", c.claim, c.value)
	}
	return fmt.Sprintf("%s %q", c.claim, c.value)
}

// rule is one OIDC match of a client.
type rule struct {
	client     string
	index      int // in the client's matches
	settings   IssuerConfig
	conditions []condition // all must hold
	lists      bool        // whether their claims may be lists
	refused    bool        // see [matches.checkSafe]
}

// covers reports whether every token that meets the other rule's conditions meets r's.
func (r *rule) covers(other *rule) bool {
	for _, wide := range r.conditions {
		impliesWide := func(c condition) bool { return c.claim == wide.claim && wide.allows(c.value) }
		if !slices.ContainsFunc(other.conditions, impliesWide) {
			return false
		}
	}
	return true
}

func (r *rule) managesEmail() bool { return slices.Contains(r.settings.ManagedClaims, "email") }

// rules holds the matches of one issuer, indexed by value. A token is compared only with the rules
// that share a value with it, and with the rules that have only patterns.
type rules struct {
	issuer *Issuer
	first  string // the place in the configuration that named the issuer first

	all      []*rule
	byValue  map[string]map[string][]*rule // by the claim and the value of one condition
	patterns []*rule                       // the rules that have only patterns, and so are not in byValue

	claims    []string        // all claims that a condition reads
	lists     map[string]bool // the claims that may be lists in every rule
	audiences map[string]bool
}

func newRules(issuer *Issuer, first string) *rules {
	return &rules{
		issuer: issuer, first: first,
		byValue: make(map[string]map[string][]*rule), lists: make(map[string]bool), audiences: make(map[string]bool),
	}
}

// add indexes the rule under its rarest value, because other values, such as a Git ref, are common
// to many rules.
func (s *rules) add(r *rule) {
	s.all = append(s.all, r)
	s.audiences[r.settings.Audience] = true
	var rarest *condition
	for n, c := range r.conditions {
		if s.byValue[c.claim] == nil {
			s.byValue[c.claim] = make(map[string][]*rule)
			s.claims = append(s.claims, c.claim)
		}
		declaredList := r.lists && len(r.conditions) == 1
		if isList(c.claim) || declaredList {
			s.lists[c.claim] = true
		}
		if !c.pattern && (rarest == nil || len(s.byValue[c.claim][c.value]) < len(s.byValue[rarest.claim][rarest.value])) {
			rarest = &r.conditions[n]
		}
	}
	if rarest == nil {
		s.patterns = append(s.patterns, r)
		return
	}
	s.byValue[rarest.claim][rarest.value] = append(s.byValue[rarest.claim][rarest.value], r)
}

// isSingle reports whether a claim identifies one person, and so never counts as a list.
func isSingle(claim string) bool { return claim == "sub" || claim == "email" }

// candidates yields the rules whose conditions the token meets. A condition on a claim that the
// issuer has left out counts as met.
func (s *rules) candidates(t *idToken, yield func(*rule)) {
	try := func(all []*rule) {
		for _, r := range all {
			if slices.Contains(t.claims["aud"].values, r.settings.Audience) &&
				!slices.ContainsFunc(r.conditions, func(c condition) bool { return !c.holds(t) && !t.leftOut(c.claim) }) {
				yield(r)
			}
		}
	}
	for _, name := range s.claims {
		for _, value := range t.claims[name].values {
			try(s.byValue[name][value])
		}
		if t.leftOut(name) {
			for _, all := range s.byValue[name] {
				try(all)
			}
		}
	}
	try(s.patterns)
}

// checkRule returns why a rule does not apply to the token although its conditions hold, or nil if
// it applies.
func (s *rules) checkRule(r *rule, t *idToken) *Refusal {
	if t.whyNotIDToken != "" && !r.settings.AnyTokenType {
		return refuse(ReasonInvalidToken, "the token is not an ID token ("+t.whyNotIDToken+")",
			"present the ID token, or ask an administrator to set the issuer's anyTokenType")
	}
	party := t.claims["azp"].text()
	matchesParty := func(pattern string) bool { return wildcard.Match(pattern, party) }
	if party != "" && party != r.settings.Audience && !slices.ContainsFunc(r.settings.AuthorizedParties, matchesParty) {
		return refuse(ReasonInvalidToken, "the ID token was issued to another application (its azp is "+quoted(party)+")",
			"log in with the client ID that is configured here, or ask an administrator to add that application to the issuer's authorizedParties")
	}
	for _, c := range r.conditions {
		if t.claims[c.claim].kind != aList || s.lists[c.claim] {
			continue
		}
		switch {
		case isSingle(c.claim):
			return refuse(ReasonUnknownClient, "the ID token's claim "+c.claim+" is a list, so it identifies nobody",
				"ask the issuer's administrator to send one value")
		case !r.lists:
			return refuse(ReasonUnknownClient, "the ID token's claim "+c.claim+" is a list, where one value is expected",
				"ask an administrator to add list: true to the match")
		}
	}
	return nil
}

// match is a rule that a token matches. doubt is set if one of the claims cannot be relied on, and
// says why.
type match struct {
	*rule
	doubt *Refusal
}

// matches lists the rules that one token matches.
type matches []match

func (s *rules) matches(t *idToken) (all matches) {
	s.candidates(t, func(r *rule) {
		if s.checkRule(r, t) != nil {
			return
		}
		m := match{rule: r}
		for _, c := range r.conditions {
			if t.leftOut(c.claim) {
				m.doubt = leftOut(c.claim)
			} else if c.claim == "email" {
				m.doubt = cmp.Or(m.doubt, t.checkEmail(r.managesEmail()))
			}
		}
		all = append(all, m)
	})
	return all
}

func (all matches) manageEmail() bool {
	return slices.ContainsFunc(all, func(m match) bool { return m.managesEmail() })
}

// narrowed reports whether a more specific match takes precedence over m. That match must have all
// of m's conditions and more, and both must belong to clients that are a single person or program.
func (all matches) narrowed(d *Directory, m match) bool {
	return d.people[m.client] == nil && slices.ContainsFunc(all, func(other match) bool {
		return other.rule != m.rule && d.people[other.client] == nil && m.covers(other.rule) && !other.covers(m.rule)
	})
}

// client returns the one client that the matches identify, or "" if there is none. Matches in doubt
// are ignored. But if such a match would have led to a different client, the token is refused.
func (all matches) client(d *Directory) (client string, refusal *Refusal) {
	for _, m := range all {
		if m.doubt != nil || all.narrowed(d, m) {
			continue
		}
		first, unique := d.prefer(client, m.client)
		if !unique {
			refusal = refuse(ReasonConflict, "the ID token's claims match two clients",
				"ask an administrator to correct the matches")
			refusal.Err = fmt.Errorf("the ID token matches both client %q and client %q: change one of their matches",
				client, m.client)
			return "", refusal
		}
		client = first
	}
	for _, m := range all {
		first, unique := d.prefer(client, m.client)
		takesPrecedence := unique && first != client
		changesClient := client == "" || takesPrecedence
		if m.doubt != nil && changesClient {
			return "", m.doubt
		}
	}
	return client, nil
}

// unmatched returns why the token matches no rule.
func (s *rules) unmatched(t *idToken) (refusal *Refusal) {
	if audience := t.claims["aud"]; !slices.ContainsFunc(audience.values, func(a string) bool { return s.audiences[a] }) {
		refusal = refuse(ReasonInvalidToken, "the ID token was issued for another audience (it has "+audience.format("aud")+")",
			"log in with the client ID that is configured here")
		refusal.Err = fmt.Errorf("the ID token has %s, and no match has that audience; the first has %q",
			audience.format("aud"), s.all[0].settings.Audience)
		return refusal
	}
	s.candidates(t, func(r *rule) { refusal = cmp.Or(refusal, s.checkRule(r, t)) })
	if refusal != nil {
		return refusal
	}
	has := make([]string, len(s.claims))
	for n, name := range s.claims {
		has[n] = t.claims[name].format(name)
	}
	problem := "no client is configured for the ID token's claims"
	advice := "ask an administrator to add a client with a match for them"
	if lacks := s.lacking(t); lacks != "" {
		problem = "no client is configured for the ID token, which lacks " + lacks
		advice = addClaimAdvice + "; otherwise ask an administrator to add a match for you"
	}
	return &Refusal{
		Reason:  ReasonUnknownClient,
		Problem: problem,
		Advice:  advice,
		Err:     errors.New("no match fits the ID token, which has " + message.ListFirst(10, has) + s.nearest(t)),
	}
}

// lacking describes a claim that the matches need and that the issuer may have kept out of the
// token, or returns "" if there is none. The client sees this text. So it reveals no values of the
// matches, and names only claims that the scopes in every kubeconfig already reveal.
func (s *rules) lacking(t *idToken) string {
	for _, name := range []string{"groups", "email"} {
		if s.byValue[name] != nil && t.claims[name].kind == absent {
			return "the claim " + name
		}
	}
	// A token with some of the claims, such as a CI job's, more likely has the wrong values.
	read := slices.DeleteFunc(slices.Clone(s.claims), func(name string) bool { return name == "sub" })
	if len(read) == 0 || slices.ContainsFunc(read, func(name string) bool { return t.claims[name].kind != absent }) {
		return ""
	}
	return "a claim that is needed here"
}

// maxCompared bounds the number of rules that [rules.nearest] examines.
const maxCompared = 1000

// nearest finds the rule with the most conditions that the token meets, and describes the
// conditions that it misses. It returns "" if there are several rules and the token meets no
// condition of any.
func (s *rules) nearest(t *idToken) (text string) {
	most := min(len(s.all)-2, 0)
	for _, r := range s.all[:min(len(s.all), maxCompared)] {
		met := 0
		for _, c := range r.conditions {
			if c.holds(t) {
				met++
			}
		}
		if met > most && met < len(r.conditions) {
			lacks := slices.DeleteFunc(slices.Clone(r.conditions), func(c condition) bool { return c.holds(t) })
			most = met
			text = fmt.Sprintf("; client %q needs %s", r.client, allOf(lacks))
		}
	}
	return text
}

// allOf returns conditions as a part of a sentence.
func allOf(conditions []condition) string {
	texts := make([]string, len(conditions))
	for n, c := range conditions {
		texts[n] = c.String()
	}
	slices.Sort(texts)
	return strings.Join(texts, " and ")
}
