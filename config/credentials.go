package config

import (
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
)

// validateCredentials checks each credential, and the references of serviceAccountToken credentials.
func (c *Configuration) validateCredentials(known known, p *problems) {
	for i := range c.Credentials {
		field := fmt.Sprintf("credentials[%d]", i)
		p.validateCredential(field, c.Credentials[i])
		if t := c.Credentials[i].ServiceAccountToken; t != nil {
			p.addDangling(field+".serviceAccountToken.credential", t.Credential, known.credentials)
			p.addDangling(field+".serviceAccountToken.cluster", t.Cluster, known.clusters)
			if known.callers[t.Credential] {
				p.add(field+".serviceAccountToken.credential",
					fmt.Errorf("%q is the token of whoever calls, with which kuberelay cannot request another",
						t.Credential))
			}
			if cycle := c.cycle(i, known.credentials); cycle != "" {
				p.add(field+".serviceAccountToken.credential", fmt.Errorf("requests its own token: %s", cycle))
			}
		}
	}
}

func (p *problems) validateCredential(field string, credential auth.CredentialConfig) {
	var found problems
	found.addFields(field, credential.Validate())
	for _, problem := range found {
		if problem.Path != field+".name" { // addNames reports invalid names
			*p = append(*p, problem)
		}
	}
}

// cycle follows the chain of credentials with which a token is requested, and
// returns their names if they lead back to the first.
func (c *Configuration) cycle(start int, credentials names) string {
	chain := []string{c.Credentials[start].Name}
	for at := start; len(chain) <= len(c.Credentials); {
		t := c.Credentials[at].ServiceAccountToken
		if t == nil {
			return ""
		}
		next, ok := credentials.index[t.Credential]
		if !ok {
			return ""
		}
		chain = append(chain, t.Credential)
		if next == start {
			return strings.Join(chain, " → ")
		}
		at = next
	}
	return "" // a cycle that excludes start is reported for its own members
}
