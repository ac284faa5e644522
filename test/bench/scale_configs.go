package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
)

// installation holds the entries of a configuration's lists, in YAML. Its clusters are c0, c1 and so on. Its
// credential is k, and its policy p.
type installation struct {
	clusters                  int
	rules, clients, listeners []string
	credentials               []string // further ones
	sections                  string   // further ones
}

const (
	readRule      = `{verbs: [get], apiGroups: [""], resources: [pods]}`
	plainGrant    = `{cluster: c0, credential: k, policy: p}`
	tokenListener = `{name: local, address: "127.0.0.1:0", mode: shared, cluster: c0, identify: [bearer]}`
)

// entries returns the results of entry for 0 to n-1.
func entries(n int, entry func(i int) string) []string {
	all := make([]string, n)
	for i := range all {
		all[i] = entry(i)
	}
	return all
}

// numbered returns n copies of a text, in each of which its index replaces $.
func numbered(n int, text string) []string {
	return entries(n, func(i int) string { return strings.ReplaceAll(text, "$", fmt.Sprint(i)) })
}

// save writes the configuration, and returns its path.
func (n installation) save(e environment) (string, error) {
	var text strings.Builder
	list := func(heading string, items ...string) {
		if len(items) > 0 {
			fmt.Fprintf(&text, "%s:\n  - %s\n", heading, strings.Join(items, "\n  - "))
		}
	}
	text.WriteString("apiVersion: kuberelay/v1alpha1\nkind: Configuration\n")
	list("clusters", entries(n.clusters, func(i int) string {
		return fmt.Sprintf("{name: c%d, kubeconfig: {path: %q}, discovery: {mode: none}, servers: [%s]}",
			i, e.kubeconfig, strings.Join(e.servers(e.origins), ", "))
	})...)
	if len(n.clients) > 0 {
		list("credentials", append(n.credentials, fmt.Sprintf("{name: k, kubeconfig: {path: %q}}", e.kubeconfig))...)
		list("policies:\n- name: p\n  rules", n.rules...)
		list("clients", n.clients...)
	}
	list("listeners", n.listeners...)
	fmt.Fprintf(&text, "admin: {controlSocket: %q, metricsAddress: %q}\n%s", e.scaleSocket(), e.metricsAddress, n.sections)
	return e.scaleConfig(), os.WriteFile(e.scaleConfig(), []byte(text.String()), 0o600)
}

func (e environment) scaleConfig() string { return filepath.Join(e.dir, "scale.yaml") }
func (e environment) scaleSocket() string { return filepath.Join(e.dir, "scale.sock") }

// team returns a client for the members of a group at an issuer.
func team(i int, grants ...string) string {
	return fmt.Sprintf(`{name: t%d, people: {}, match: [{oidc: {issuer: "https://127.0.0.1:1", audience: a, claim: groups, value: team-%[1]d}}], grants: [%s]}`,
		i, strings.Join(grants, ", "))
}

// teamGrants returns a grant for each of n clusters.
func teamGrants(n int) []string {
	return numbered(n, `{cluster: c$, credential: k, policy: p, impersonate: {user: "{person}", groupsFrom: {allow: ["team-*"]}}}`)
}

// teamListeners returns a listener for each of n clusters.
func teamListeners(n int) []string {
	return numbered(n, `{name: c$, address: "127.0.0.1:0", mode: shared, cluster: c$, identify: [oidc]}`)
}

// teamsAtAllClusters has as many teams as clusters, and each team has a grant for each cluster.
func teamsAtAllClusters(_ environment, grants int) installation {
	n := int(math.Round(math.Sqrt(float64(grants))))
	clients := entries(n, func(i int) string { return team(i, teamGrants(n)...) })
	return installation{clusters: n, rules: []string{readRule}, clients: clients, listeners: teamListeners(n)}
}

func teamsAtOwnClusters(_ environment, n int) installation {
	grants := teamGrants(n)
	clients := entries(n, func(i int) string { return team(i, grants[i]) })
	return installation{clusters: n, rules: []string{readRule}, clients: clients, listeners: teamListeners(n)}
}

// tokenMatch returns the field match of client i.
func tokenMatch(i int) string { return fmt.Sprintf(`match: [{tokenSHA256: "%064d"}]`, i) }

// requestingClients has clients with fallThrough, each of which approves the requests of another.
func requestingClients(_ environment, n int) installation {
	clients := entries(n, func(i int) string {
		return fmt.Sprintf(`{name: u%d, %s, fallThrough: true, grants: [{cluster: c0, credential: k, policy: p, onRequest: {maxFor: 1h, approvers: {"client:u%d": []}}}]}`,
			i, tokenMatch(i), (i+1)%n)
	})
	return installation{clusters: 1, rules: []string{readRule}, clients: clients, listeners: []string{tokenListener}}
}

// teamRule is for [numbered].
const teamRule = `{verbs: [get, list, create], apiGroups: ["", apps], resources: [pods, deployments], namespaces: [team-$]}`

// withRules has one client, whose grant is given in YAML.
func withRules(rules []string, grant string) installation {
	client := fmt.Sprintf("{name: u, %s, grants: [%s]}", tokenMatch(0), grant)
	return installation{clusters: 1, rules: rules, clients: []string{client}, listeners: []string{tokenListener}}
}

func recordedRules(e environment, n int) installation {
	recorded := withRules(numbered(n, teamRule), `{cluster: c0, credential: k, policy: p, record: true}`)
	recorded.sections = fmt.Sprintf("recording: {directory: %q}\n", filepath.Join(e.dir, "recordings"))
	return recorded
}

// commentedClients has n clients with a comment and a # in two values, and the Unix user leaver.
func commentedClients(n int) installation {
	clients := entries(n, func(i int) string {
		return fmt.Sprintf(`{name: u%d, %s, grants: [{cluster: c0, credential: k, policy: p, impersonate: {user: "https://login.example.org#%[1]d", groups: ["team #%[1]d"]}}]} # ticket %[1]d.`,
			i, tokenMatch(i))
	})
	clients = append(clients, "{name: leaver, match: [{unixUser: leaver}], grants: ["+plainGrant+"]}")
	return installation{clusters: 1, rules: []string{readRule}, clients: clients, listeners: []string{tokenListener}}
}

// clientsWithSharedGrants has n clients, which share one list of grants for all clusters through an alias.
func clientsWithSharedGrants(n, clusters int) installation {
	grants := numbered(clusters, "{cluster: c$, credential: k, impersonate: {user: ci}, policy: p}")
	clients := entries(n, func(i int) string { return fmt.Sprintf("{name: u%d, %s, grants: *all}", i, tokenMatch(i)) })
	clients[0] = fmt.Sprintf("{name: u0, %s, grants: &all [%s]}", tokenMatch(0), strings.Join(grants, ", "))
	return installation{clusters: clusters, rules: []string{readRule}, clients: clients, listeners: []string{tokenListener}}
}

// impersonatedUsers has n clients, each of which is impersonated under its own name and in a common group.
func impersonatedUsers(n int) installation {
	clients := entries(n, func(i int) string {
		return fmt.Sprintf("{name: u%d, %s, grants: [{cluster: c0, credential: k, impersonate: {user: u%[1]d, groups: [dev]}, policy: p}]}",
			i, tokenMatch(i))
	})
	return installation{clusters: 1, rules: []string{readRule}, clients: clients, listeners: []string{tokenListener}}
}

// usersWithCredentials stores a credential for each of n users of the cluster c1. match returns a client's
// field match.
func (e environment) usersWithCredentials(n int, match func(i int) string) (installation, error) {
	dir := filepath.Join(e.dir, "user-credentials", "c1")
	kubeconfig, err := os.ReadFile(e.kubeconfig)
	if err := errors.Join(err, os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return installation{}, err
	}
	file := filepath.Join(dir, "u$.kubeconfig")
	for _, path := range numbered(n, file) {
		if err := os.WriteFile(path, kubeconfig, 0o600); err != nil {
			return installation{}, err
		}
	}
	return installation{
		clusters: 2, rules: []string{readRule}, listeners: []string{tokenListener},
		credentials: numbered(n, fmt.Sprintf("{name: u$, kubeconfig: {path: %q}}", file)),
		clients: entries(n, func(i int) string {
			return fmt.Sprintf("{name: u%d, %s, grants: [{cluster: c1, credential: u%[1]d, policy: p}]}", i, match(i))
		}),
	}, nil
}
