package config

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// RunName is the name of the listener, the client and the policy of kuberelay run.
const RunName = "run"

// RunFlags are the values of the flags that kuberelay run has besides those of kuberelay proxy.
// The zero value allows all that the kubeconfig's user may do.
type RunFlags struct {
	ReadOnly       bool     // --read-only
	AllowDryRun    bool     // --allow-dry-run, which needs --read-only
	AllowSecrets   bool     // --allow-secrets, which needs --read-only
	OnlyNamespaces []string // --only-namespaces: names and patterns
	Rules          string   // --rules: a file with the rules of a policy
	AuditLog       string   // --audit-log: a file
}

// Apply turns the result of [ProxyFlags.Configuration] into the configuration for kuberelay run. It
// has a shared listener on a free loopback port, and one client, which authenticates with the token.
// That client calls the cluster as the kubeconfig's user, restricted by the flags.
//
// The error has one line for each problem, with the name of its flag.
func (f RunFlags) Apply(c *Configuration, certificate ListenerTLS, tokenSHA256 string) error {
	loaded, err := c.Clusters[0].Connection.Load()
	if err != nil {
		return err
	}
	allowed, err := f.policy()
	if err != nil {
		return err
	}
	grant := Grant{Cluster: ProxyCluster, KubeconfigUser: true, Policy: RunName}
	if len(f.OnlyNamespaces) > 0 {
		grant.ListNamespaces = ListNamespacesAllowed
	} else if loaded.Impersonate.UserName != "" {
		allowed.Flag = "--as"
	}
	client := Client{Name: RunName, Match: []identify.Match{{TokenSHA256: tokenSHA256}}, Grants: []Grant{grant}}
	client.AllowImpersonation.Anyone = allowed.Flag == "" && len(allowed.Within) == 0 // or --as could bypass a restriction

	l := DefaultListener(RunName, "127.0.0.1:0", ProxyCluster)
	l.Mode = Shared
	l.Filter = filter.Config{}
	l.Identify = []identify.Method{identify.Bearer}
	l.TLS = &certificate
	l.GraphicalClients = true
	l.RetryWrites = c.Listeners[0].RetryWrites
	c.Listeners = []Listener{l}
	c.Clients = []Client{client}
	c.Policies = []policy.Config{allowed}
	if f.AuditLog == audit.StandardOutput {
		return errors.New(`--audit-log: "-": standard output belongs to the command: name a file`)
	}
	if f.AuditLog != "" {
		c.Audit = audit.DefaultConfig()
		c.Audit.File = f.AuditLog
		if err := appendable(filepath.Clean(f.AuditLog)); err != nil {
			return fmt.Errorf("--audit-log: %w", err)
		}
	}
	return c.Validate()
}

// discovery allows the non-resource paths that clients need. It must not allow all of them, because a
// gateway or a kuberelay host serves resources under paths such as /clusters/NAME/api.
var discovery = policy.Rule{Verbs: []string{"get"}, NonResourceURLs: []string{
	"/api", "/api/*", "/apis", "/apis/*", "/openapi/*", "/version", "/version/",
	"/healthz", "/healthz/*", "/livez", "/livez/*", "/readyz", "/readyz/*",
}}

// policy returns a policy that allows a request only if every flag allows it.
func (f RunFlags) policy() (policy.Config, error) {
	all := []string{"*"}
	everything := policy.Rule{Verbs: all, APIGroups: all, Resources: all}
	allowed := policy.Config{Name: RunName, Rules: []policy.Rule{everything, {Verbs: all, NonResourceURLs: all}}}
	var errs []error
	if len(f.OnlyNamespaces) > 0 {
		for _, namespace := range f.OnlyNamespaces {
			if err := policy.CheckNamespace(namespace); err != nil {
				errs = append(errs, fmt.Errorf("--only-namespaces: %w", err))
			}
		}
		everything.Namespaces = f.OnlyNamespaces
		allowed.CreatesNamespaces = true
		allowed.Flag = "--only-namespaces=" + strings.Join(f.OnlyNamespaces, ",")
		allowed.Rules = []policy.Rule{everything, discovery}
	}
	if f.ReadOnly {
		allowed.Within = append(allowed.Within, f.readOnly())
	}
	if f.Rules != "" {
		rules, err := readRules(f.Rules)
		errs = append(errs, err)
		allowed.Within = append(allowed.Within, policy.Config{
			Name: RunName, Flag: rulesFlag + f.Rules, Rules: append(rules, discovery),
		})
	}
	return allowed, errors.Join(errs...)
}

// readOnly returns the policy of --read-only.
func (f RunFlags) readOnly() policy.Config {
	all := []string{"*"}
	reads := policy.Rule{Verbs: []string{"get", "list", "watch"}, APIGroups: all, Resources: all}
	if !f.AllowSecrets {
		reads.Except = []policy.Exception{
			{APIGroups: []string{""}, Resources: []string{"secrets"}},
			{APIGroups: []string{"image.openshift.io"}, Resources: []string{"imagestreams/secrets"}}, // returns the registries' Secrets
		}
	}
	c := policy.Config{Name: RunName, Flag: "--read-only", Rules: []policy.Rule{reads, discovery}}
	if f.AllowDryRun {
		writes := reads // the response to a dry run shows the object, so Secrets are excepted here too
		writes.Verbs = all
		c.DryRuns = []policy.Rule{writes}
	}
	return c
}

const rulesFlag = "--rules="

// Warnings returns what kuberelay check would say about the file of --rules, for a configuration
// that [RunFlags.Apply] has made.
func (f RunFlags) Warnings(c *Configuration) (warnings []string) {
	for _, spec := range c.Policies[0].Within {
		if spec.Flag != rulesFlag+f.Rules {
			continue
		}
		file := policy.Config{Name: RunName, Rules: spec.Rules}
		texts := strictyaml.Pasted(&file)
		if compiled, err := policy.Compile(file); err == nil {
			texts = append(texts, ruleWarnings(file, compiled, "")...)
		}
		for _, text := range texts {
			warnings = append(warnings, spec.Flag+": "+text)
		}
	}
	return warnings
}

// readRules reads a file with one policy, whose name is optional, or with only its list of rules.
func readRules(path string) ([]policy.Rule, error) {
	data, err := strictyaml.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("--rules: %w", err)
	}
	data = textfile.Clean(data)
	var read policy.Config
	document, err := strictyaml.DecodeWithList(data, &read, "rules")
	var found problems
	if !errors.As(err, (*strictyaml.Problems)(&found)) {
		read.Name = cmp.Or(read.Name, RunName)
		(&Configuration{Policies: []policy.Config{read}}).validatePolicies(&found)
		for _, problem := range found {
			problem.Path = strings.TrimPrefix(problem.Path, "policies[0].")
			problem.Line, _ = document.Position(problem.Path)
		}
	}
	for _, problem := range found {
		problem.File = "--rules=" + path
	}
	return read.Rules, found.orNil()
}
