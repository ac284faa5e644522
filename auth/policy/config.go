package policy

// Config is a policy: a name and the rules of which any one allows a request.
type Config struct {
	// Name is what grants refer to.
	Name string `yaml:"name"`
	// Rules allow; what no rule allows is denied. At least one.
	Rules []Rule `yaml:"rules"`
}

// Rule allows the verbs on resources or on non-resource URLs, in the words of
// RBAC's PolicyRule (https://kubernetes.io/docs/reference/access-authn-authz/rbac/).
// It has Resources and APIGroups, or NonResourceURLs, and not both.
type Rule struct {
	// Verbs are get, list, watch, create, update, patch, delete,
	// deletecollection; for NonResourceURLs get, head, post, put, patch,
	// delete, options, which are HTTP methods in lower case, and create, which
	// is an upgrade; "*" is every verb. At least one.
	//
	// The subresources exec, attach and portforward need create, also for a
	// GET. The subresource proxy, and every other upgrade that is not a watch or
	// a log, needs create besides the method's verb. As in RBAC, some writes
	// need a second verb, such as escalate, bind or approve: see
	// docs/policies.md.
	Verbs []string `yaml:"verbs"`

	// APIGroups are the groups of Resources; "" is the core group, "*" every
	// group.
	APIGroups []string `yaml:"apiGroups"`

	// Resources are plural names, such as pods, which does not cover its
	// subresources; with a subresource, pods/log; "*" is every resource and
	// subresource, "*/scale" the subresource scale of every resource, and
	// "pods/*", which RBAC does not have, every subresource of pods.
	Resources []string `yaml:"resources"`

	// Namespaces are the namespaces that Resources may be in. Default: all,
	// and what is in no namespace. With namespaces named, requests across all
	// namespaces and for cluster-wide resources are not allowed by this rule;
	// "*" is every namespace, and still not those. A namespace itself counts
	// as in it: get of it is allowed, list of namespaces is not.
	Namespaces []string `yaml:"namespaces"`

	// ResourceNames are the names that a request may be for. Default: all, and
	// requests that name none. With names given, list and watch are allowed
	// only with a field selector of metadata.name, and deletecollection and
	// create not at all but for create on a subresource, as with RBAC.
	ResourceNames []string `yaml:"resourceNames"`

	// NonResourceURLs are paths, decoded; a "*" at the end stands for any
	// rest, "*" alone for every path.
	NonResourceURLs []string `yaml:"nonResourceURLs"`

	// Except takes requests out of a rule for Resources: those that any of the
	// entries matches. Another rule may still allow them.
	Except []Exception `yaml:"except" json:",omitempty"` // hosts compare a hash of the JSON
}

// Exception matches the requests that match all of its fields. A field that is
// omitted matches everything; at least one is set.
type Exception struct {
	// Verbs are as in a rule.
	Verbs []string `yaml:"verbs"`

	// APIGroups are as in a rule.
	APIGroups []string `yaml:"apiGroups"`

	// Resources are as in a rule, but a resource includes its subresources: pods
	// also stands for pods/exec.
	Resources []string `yaml:"resources"`
}
