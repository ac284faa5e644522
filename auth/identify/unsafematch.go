package identify

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

const google = "https://accounts.google.com"

// publicIssuer is an issuer that gives anyone in the world a token for any audience.
type publicIssuer struct {
	// ownerClaims has the claims that can restrict a match to the tokens of one owner. A
	// condition on such a claim does so if its value matches the claim's expression. The value
	// of a pattern is matched as it is written, with its asterisks.
	ownerClaims map[string]*regexp.Regexp
	// advice names the claims that the error message recommends.
	advice string
}

var publicIssuers = sync.OnceValue(func() map[string]publicIssuer {
	exact := regexp.MustCompile(`^[^*]+$`)
	ownerPath := regexp.MustCompile(`^[^*/]+(/|$)`)
	// GitHub's subject is a list of keys and values in an order that the owner chooses. A colon in a value is escaped.
	githubSubject := regexp.MustCompile(`^([^*:]+:[^*:]+:)*((repo|repository):[^*/:]+/|repo:[^*/:@]+@|` +
		`(repository_id|repository_owner|repository_owner_id|enterprise|enterprise_id):[^*:]+(:|$))`)

	return map[string]publicIssuer{
		// job_workflow_ref and actor do not restrict the owner: a stranger's repository can call
		// your workflow, or react to your comment.
		"https://token.actions.githubusercontent.com": {map[string]*regexp.Regexp{
			"sub":        githubSubject,
			"repository": ownerPath, "workflow_ref": ownerPath,
			"repository_id": exact, "repository_owner": exact, "repository_owner_id": exact,
			"enterprise": exact, "enterprise_id": exact,
		}, "repository_id or repository_owner_id"},
		"https://gitlab.com": {map[string]*regexp.Regexp{
			"sub":          regexp.MustCompile(`^project_path:[^*/:]+/|^project_id:\d+(:|$)|^\d+$`),
			"project_path": ownerPath, "namespace_path": ownerPath, "job_project_path": ownerPath,
			"job_namespace_path": ownerPath, "groups_direct": ownerPath,
			"project_id": exact, "namespace_id": exact, "job_project_id": exact, "job_namespace_id": exact, "email": exact,
		}, "project_id or namespace_id"},
		// A pattern for a company's email addresses does not restrict the owner: a private Google
		// account can have such an address, and keep it after leaving the company.
		google: {map[string]*regexp.Regexp{
			"sub": exact, "hd": exact, "email": regexp.MustCompile(`^[^*]+$|@[^*@]+\.iam\.gserviceaccount\.com$`),
		}, "hd, which is your Workspace domain, or sub"},
	}
})

// userEditableClaims are the claims that people can set for themselves at many issuers, and that need
// not be unique (OpenID Connect Core 1.0 §5.7).
var userEditableClaims = []string{"preferred_username", "name", "nickname", "given_name", "middle_name", "family_name", "unique_name"}

const adviseManagedClaims = "or, if only the issuer's administrators can set it, add it to managedClaims under issuers"

// userEditable reports whether people may be able to set a claim themselves at the rule's issuer.
func (r *rule) userEditable(claim string) bool {
	return slices.Contains(userEditableClaims, claim) && !slices.Contains(r.settings.ManagedClaims, claim)
}

// objection is a reason why a valid match probably does not admit the callers that its author
// intended.
type objection struct {
	field   string // the configuration field that causes it
	text    string
	refuses bool // the match admits nobody, even if [NewDirectory] accepts it
}

// strict reports whether [NewDirectory] fails for objections. It accepts a match with only a URL, a claim
// and a value, because a file with that form of a match must still load.
func (m *OIDCMatch) strict() bool { return m.named() || m.Claims != nil || m.Patterns != nil }

// objections returns the objections to the rule. people is the People setting of the rule's
// client, and may be nil.
func (r *rule) objections(people *People) (all []objection) {
	object := func(field, format string, args ...any) {
		all = append(all, objection{field: field, text: fmt.Sprintf(format, args...)})
	}
	for _, c := range r.conditions {
		if !c.pattern && strings.Contains(c.value, "*") {
			object(c.field, "the * in %.80q is taken literally: for any characters, write patterns: {%s: %.80[1]q}", c.value, c.claim)
		}
	}
	switch err := r.checkOwner(); {
	case err != nil:
		all = append(all, objection{field: "oidc", text: err.Error(), refuses: true})
	case people != nil && r.userEditable(people.claim()):
		object("oidc", "people.claim is %s, which people can often choose themselves, and so take another's name and permissions: use sub or email %s",
			people.Claim, adviseManagedClaims)
	case people == nil && !slices.ContainsFunc(r.conditions, func(c condition) bool { return !r.userEditable(c.claim) }):
		object(r.conditions[0].field, "people can often choose their own %s, and so become this client: use sub or email %s",
			r.conditions[0].claim, adviseManagedClaims)
	}
	return all
}

// CheckOwner returns an error if the match admits strangers, because its issuer gives anyone a token, and
// no condition says whose it is. A [Directory] refuses the tokens that need such a match. issuers are the
// issuers that the match may name.
func (m *OIDCMatch) CheckOwner(issuers []IssuerConfig) error {
	r := rule{settings: m.Settings(issuers), conditions: m.conditions()}
	return r.checkOwner()
}

func (r *rule) checkOwner() error {
	public, isPublic := publicIssuers()[r.settings.URL]
	if !isPublic || slices.ContainsFunc(r.conditions, public.restrictsOwner) {
		return nil
	}
	return fmt.Errorf("admits strangers: anyone can get a token of %s, and %s does not say whose it is: "+
		"add %s to this match's claims, which must all hold; of several matches, one is enough",
		r.settings.URL, allOf(r.conditions), public.advice)
}

// checkSafe refuses a token if only refused matches admit it to its client. Those matches take part in the
// choice of the client like any other. Without them, their callers would get another client, which may be wider.
func (all matches) checkSafe(client string) *Refusal {
	admits := func(m match) bool { return m.client == client && m.doubt == nil && !m.refused }
	if slices.ContainsFunc(all, admits) {
		return nil
	}
	refusal := refuse(ReasonUnknownClient, "the match for the ID token's claims is unsafe, and admits nobody",
		"ask an administrator to correct what kuberelay check reports")
	refusal.Err = fmt.Errorf("only an unsafe match of client %q fits the ID token: correct what kuberelay check reports", client)
	return refusal
}

func (p publicIssuer) restrictsOwner(c condition) bool {
	return p.ownerClaims[c.claim] != nil && p.ownerClaims[c.claim].MatchString(c.value)
}

// Warnings returns a sentence for each objection to the client's matches that [NewDirectory]
// tolerates. A match gets a warning if it has a * that is taken literally, or relies on a claim that
// people can choose. For a match that admits strangers, see [OIDCMatch.CheckOwner].
func (c *Client) Warnings() (all []string) {
	for n := range c.Match {
		m := c.Match[n].OIDC
		if m == nil || m.strict() {
			continue
		}
		r := rule{settings: m.Settings(nil), conditions: m.conditions()}
		for _, o := range r.objections(c.People) {
			if !o.refuses {
				all = append(all, fmt.Sprintf("client %q, match[%d]: %s", c.Name, n, o.text))
			}
		}
	}
	return all
}

// ClaimWarnings returns a sentence for each condition that people could meet by editing their own claims.
// It omits the matches to which [NewDirectory] or [Client.Warnings] objects, and those that also name one
// person by sub or email. issuers are the issuers that the matches may name.
func (c *Client) ClaimWarnings(issuers []IssuerConfig) (all []string) {
	namesOnePerson := func(c condition) bool { return isSingle(c.claim) && !c.pattern }
	for n := range c.Match {
		m := c.Match[n].OIDC
		if m == nil {
			continue
		}
		r := rule{settings: m.Settings(issuers), conditions: m.conditions()}
		if slices.ContainsFunc(r.conditions, namesOnePerson) || len(r.objections(c.People)) > 0 {
			continue
		}
		for _, required := range r.conditions {
			if r.userEditable(required.claim) {
				all = append(all, fmt.Sprintf("client %q, match[%d]: people can often edit their claim %s, and so get this client's permissions: use sub or email %s",
					c.Name, n, required.claim, adviseManagedClaims))
			}
		}
	}
	return all
}
