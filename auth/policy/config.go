package policy

// Config is a named set of authorization rules. A request is allowed if any rule allows it.
type Config struct {
	// Name is the name by which grants refer to the policy.
	Name string `yaml:"name"`
	// Rules lists one or more rules. A request that no rule allows is denied.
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

// Rule allows verbs on resources or non-resource URLs, like a PolicyRule in RBAC
// (https://kubernetes.io/docs/reference/access-authn-authz/rbac/). Set either Resources and
// APIGroups, or NonResourceURLs.
type Rule struct {
	// Verbs lists one or more of get, list, watch, create, update, patch, delete and
	// deletecollection, or "*" for all. For NonResourceURLs, use the HTTP methods get, head, post,
	// put, patch, delete and options, and create for a connection upgrade. The exec, attach and
	// portforward subresources require create, even for a GET. The proxy subresource, and other
	// upgrades except watches and logs, require both create and the method's verb. As in RBAC, some
	// writes require a second verb, such as escalate, bind or approve: see docs/policies.md.
	Verbs []string `yaml:"verbs"`

	// APIGroups are the API groups of Resources. Use "" for the core group and "*" for all groups.
	APIGroups []string `yaml:"apiGroups"`

	// Resources are plural resource names: pods (without its subresources), pods/log, "*" (every
	// resource and subresource) or "*/scale" (scale of every resource). Unlike RBAC, kuberelay also
	// accepts "pods/*" (every subresource of pods).
	Resources []string `yaml:"resources"`

	// Namespaces restricts the rule to these namespaces. Use names, or patterns such as team-a-*.
	// Any value, even "*", excludes cluster-scoped resources and requests across all namespaces. A
	// Namespace object counts as inside itself, so the rule's verbs can apply to it, including
	// patch and delete. To let clients list namespaces, see the grant's listNamespaces. Default:
	// all namespaces, and cluster-scoped resources.
	Namespaces []string `yaml:"namespaces"`

	// ResourceNames restricts the rule to objects with these names. As in RBAC, list and watch then
	// require a metadata.name field selector. The rule then does not allow deletecollection, and
	// allows create only on a subresource. Default: no restriction.
	ResourceNames []string `yaml:"resourceNames"`

	// NonResourceURLs are URL paths, matched after decoding. A trailing "*" matches any suffix. If only "*"
	// or "/*" matches a path such as /clusters/NAME/api/v1/secrets, the rules for resources must allow it too.
	NonResourceURLs []string `yaml:"nonResourceURLs"`

	// Except excludes the requests that match any entry from a rule with Resources. Another rule
	// can still allow them.
	Except []Exception `yaml:"except" json:",omitempty"` // hosts compare a hash of the JSON
}

// Exception excludes the requests that match all of its fields. Set at least one field. An
// omitted field matches everything.
type Exception struct {
	// Verbs are the verbs to exclude, written as in a rule.
	Verbs []string `yaml:"verbs"`

	// APIGroups are the API groups to exclude, written as in a rule.
	APIGroups []string `yaml:"apiGroups"`

	// Resources are the resources to exclude. Unlike in a rule, a resource includes its
	// subresources, so pods also excludes pods/exec.
	Resources []string `yaml:"resources"`
}
