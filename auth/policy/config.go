package policy

// Config is a policy: named rules, any of which allows a request.
type Config struct {
	// Name is what grants refer to.
	Name string `yaml:"name"`
	// Rules are at least one rule. What none allows is denied.
	Rules []Rule `yaml:"rules"`

	// Within are policies that have to allow a request as well. Only kuberelay run sets it.
	Within []Config `yaml:"-" json:"-"`
	// Flag is the flag of kuberelay run from which the policy was made. Refusals name the flag
	// instead of the policy.
	Flag string `yaml:"-" json:"-"`
	// DryRuns are further rules, for requests that are certain to be dry runs. Only kuberelay run
	// sets it.
	DryRuns []Rule `yaml:"-" json:"-"`
	// CreatesNamespaces lets a rule's create also allow the POST of a namespace that the rule names
	// in full. Only kuberelay run sets it.
	CreatesNamespaces bool `yaml:"-" json:"-"`
}

// Rule allows the verbs on resources or on non-resource URLs, in the words of
// RBAC's PolicyRule (https://kubernetes.io/docs/reference/access-authn-authz/rbac/).
// It has Resources and APIGroups, or NonResourceURLs, and not both.
type Rule struct {
	// Verbs are get, list, watch, create, update, patch, delete,
	// deletecollection; for NonResourceURLs the HTTP methods get, head, post,
	// put, patch, delete, options, and create for an upgrade;
	// "*" is every verb. At least one.
	//
	// The subresources exec, attach and portforward need create, also for a
	// GET. The subresource proxy, and other upgrades except watches and logs,
	// need create besides the method's verb. As in RBAC, some writes
	// need a second verb, such as escalate, bind or approve: see
	// docs/policies.md.
	Verbs []string `yaml:"verbs"`

	// APIGroups are the groups of Resources; "" is the core group, "*" every
	// group.
	APIGroups []string `yaml:"apiGroups"`

	// Resources are plural names: pods (without its subresources), pods/log, "*" (every
	// resource and subresource), "*/scale" (scale of every resource) or, unlike in RBAC,
	// "pods/*" (every subresource of pods).
	Resources []string `yaml:"resources"`

	// Namespaces are the namespaces that Resources may be in: names, or patterns such as team-a-*,
	// in which "*" stands for any characters. Default: all, and cluster-wide resources. Naming any,
	// even "*", excludes cluster-wide resources and requests across all namespaces. A namespace
	// counts as inside itself, so the rule's verbs also apply to it: get, and likewise patch and
	// delete. For a list of namespaces, see a grant's listNamespaces.
	Namespaces []string `yaml:"namespaces"`

	// ResourceNames are the names that a request may be for. Default: all, and requests that
	// name none. With names, as in RBAC, list and watch need a field selector of
	// metadata.name; deletecollection and create are refused, except create on a subresource.
	ResourceNames []string `yaml:"resourceNames"`

	// NonResourceURLs are paths, decoded; a final "*" matches any rest.
	NonResourceURLs []string `yaml:"nonResourceURLs"`

	// Except removes from a rule for Resources the requests that any entry matches. Another
	// rule may still allow them.
	Except []Exception `yaml:"except" json:",omitempty"` // hosts compare a hash of the JSON
}

// Exception matches the requests that match all of its fields. An omitted field matches
// everything; at least one is set.
type Exception struct {
	// Verbs are as in a rule.
	Verbs []string `yaml:"verbs"`

	// APIGroups are as in a rule.
	APIGroups []string `yaml:"apiGroups"`

	// Resources are as in a rule, but a resource includes its subresources: pods
	// also stands for pods/exec.
	Resources []string `yaml:"resources"`
}
