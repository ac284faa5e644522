package config

import (
	"fmt"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// An unsafe setting is a match that admits strangers, or a field that restricts access and is present but empty.
// A template leaves such a field when a variable is unset, and it would count as omitted. Files in use have
// these settings, so rejecting the file would stop a whole host at its upgrade.
//
// The decoder rejects a field with nothing after its colon, and validation rejects the empty lists of policies.

// unsafeSettings collects the unsafe settings of a file.
type unsafeSettings struct {
	document *strictyaml.Document
	file     string
	found    strictyaml.Problems
}

func (u *unsafeSettings) add(field string, err error) {
	line, column := u.document.Position(field)
	u.found = append(u.found, &strictyaml.Problem{File: u.file, Line: line, Column: column, Path: field, Err: err})
}

// addIfEmpty records a field that the file has although its value is empty, and reports whether it did.
// effect says what happens because of that.
func (u *unsafeSettings) addIfEmpty(field string, empty bool, effect string) bool {
	if !empty || !u.document.Has(field) {
		return false
	}
	u.add(field, fmt.Errorf("is empty, so %s: set a value, or remove the field if you mean the default", effect))
	return true
}

// markUnsafe sets [Configuration.UnsafeSettings], and marks the matches and grants that depend on them as refused.
func (c *Configuration) markUnsafe(document *strictyaml.Document, file string) {
	u := &unsafeSettings{document: document, file: file}
	withoutContext := make(map[string]bool) // by the credential's name
	callers := make(map[string]bool)        // these make a client nobody but itself
	for i := range c.Credentials {
		callers[c.Credentials[i].Name] = c.Credentials[i].Caller
		if k := c.Credentials[i].Kubeconfig; k != nil {
			withoutContext[c.Credentials[i].Name] = u.addIfEmpty(fmt.Sprintf("credentials[%d].kubeconfig.context", i), k.Context == "",
				"the current-context decides who the user is, and the credential's grants without impersonation are refused")
		}
	}
	for i := range c.Clients {
		client := &c.Clients[i]
		for j := range client.Match {
			if m := client.Match[j].OIDC; m != nil {
				u.markMatch(fmt.Sprintf("clients[%d].match[%d].oidc", i, j), client.Name, m, c.Issuers)
			}
		}
		for j := range client.Grants {
			g := &client.Grants[j]
			if g.Impersonate.User != "" || callers[g.Credential] {
				continue
			}
			field := fmt.Sprintf("clients[%d].grants[%d].impersonate.user", i, j)
			emptyUser := document.Has(field)
			if emptyUser {
				u.add(field, fmt.Errorf("is empty, so this grant is refused: set the user's name, and apply kuberelay rbac; "+
					"remove the field only if client %q should act as credential %q itself", client.Name, g.Credential))
			}
			g.Refused = emptyUser || withoutContext[g.Credential]
		}
	}
	u.addOutsideClients(c)
	u.found.Sort()
	for _, problem := range u.found {
		c.UnsafeSettings = append(c.UnsafeSettings, problem)
	}
}

func (u *unsafeSettings) markMatch(field, client string, m *identify.OIDCMatch, issuers []identify.IssuerConfig) {
	refused := fmt.Sprintf("this match of client %q is refused", client)
	if err := m.CheckOwner(issuers); err != nil {
		u.add(field, fmt.Errorf("%w; until then, %s", err, refused))
	}
	for name, empty := range map[string]bool{
		"audience": m.Audience == "",
		"value":    m.Value == "",
		"claims":   m.Claims == nil || len(*m.Claims) == 0,
		"patterns": m.Patterns == nil || len(*m.Patterns) == 0,
	} {
		if u.addIfEmpty(field+"."+name, empty, "more tokens would fit, and "+refused) {
			m.Refused = true
		}
	}
}

// addOutsideClients records the empty fields that belong to no single match or grant. A daemon only reports these,
// because a refusal would affect everybody.
func (u *unsafeSettings) addOutsideClients(c *Configuration) {
	for i := range c.Clusters {
		u.addIfEmpty(fmt.Sprintf("clusters[%d].kubeconfig.context", i), c.Clusters[i].Kubeconfig.Context == "",
			"the current-context decides which cluster and user this is")
	}
	for i := range c.Listeners {
		if t := c.Listeners[i].TLS; t != nil {
			u.addIfEmpty(fmt.Sprintf("listeners[%d].tls.clientCRLFile", i), t.ClientCRLFile == "",
				"certificates that their CA has revoked are accepted")
		}
	}
	u.addIfEmpty("gossip.allowedCIDRs", c.Gossip.Enabled() && len(c.Gossip.AllowedCIDRs) == 0, "peers may be in any network")
	u.addIfEmpty("recording.recipients", c.Recording.Directory != "" && len(c.Recording.Recipients) == 0, "recordings are not encrypted")
}
