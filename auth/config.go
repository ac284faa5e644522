package auth

import (
	"reflect"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
)

// CredentialConfig is a credential that kuberelay uses to authenticate to a cluster. Set Name
// and exactly one other field.
type CredentialConfig struct {
	// Name is the name by which grants refer to the credential.
	Name string `yaml:"name"`

	// TokenFile is the path to a file that contains a bearer token. The file is reloaded when it
	// changes. If it is deleted, the last token is used for at most 60 s.
	TokenFile string `yaml:"tokenFile"`

	// ClientCertificate is a TLS client certificate.
	ClientCertificate *CertificateFiles `yaml:"clientCertificate"`

	// Exec is a client-go credential plugin (client.authentication.k8s.io/v1 or v1beta1).
	Exec *ExecConfig `yaml:"exec"`

	// Kubeconfig uses the user of a kubeconfig context. The context's cluster is ignored. Users
	// with an auth-provider are not supported.
	Kubeconfig *KubeconfigRef `yaml:"kubeconfig"`

	// ServiceAccountToken is a service account token, which kuberelay requests from the
	// TokenRequest API (KEP-1205) using another credential.
	ServiceAccountToken *ServiceAccountToken `yaml:"serviceAccountToken"`

	// Caller forwards the client's own ID token, which the cluster must also accept. Use it for
	// clusters that do not allow impersonation. The client must authenticate with oidc only.
	Caller bool `yaml:"caller"`
}

// Equal reports whether both credentials are configured the same.
func (c CredentialConfig) Equal(other CredentialConfig) bool {
	if c.Kubeconfig != nil && other.Kubeconfig != nil && c.Kubeconfig.Equal(*other.Kubeconfig) {
		c.Kubeconfig = other.Kubeconfig
	}
	return reflect.DeepEqual(c, other)
}

// CertificateFiles is a certificate and its private key, in PEM format. The files are reloaded
// when they change.
type CertificateFiles struct {
	// CertFile is the path to the certificate chain, leaf certificate first.
	CertFile string `yaml:"certFile"`
	// KeyFile is the path to the private key. The file must be readable only by its owner.
	KeyFile string `yaml:"keyFile"`
}

// ExecConfig runs a credential plugin. The plugin has no terminal, so it cannot prompt.
type ExecConfig struct {
	// Command is the program to run, as a path or a name to look up in PATH.
	Command string `yaml:"command"`
	// Args are the program's arguments.
	Args []string `yaml:"args"`
	// Env sets additional environment variables. The plugin also inherits the daemon's environment,
	// except for systemd's variables (LISTEN_…, NOTIFY_SOCKET, WATCHDOG_…, CREDENTIALS_DIRECTORY).
	Env map[string]string `yaml:"env"`
	// Timeout is how long the plugin may run before it and its child processes are killed. Default
	// 20s.
	Timeout time.Duration `yaml:"timeout"`
}

// KubeconfigRef selects a context in a kubeconfig file.
type KubeconfigRef struct {
	// Path is the path to the kubeconfig file.
	Path string `yaml:"path"`
	// Context is the context's name. Set it if the file has several clusters or users. Default: the
	// context that was current when kuberelay serve first used the file.
	Context string `yaml:"context"`
	// Kept provides that default, and is set when a configuration file is loaded. Without it, the default is
	// the file's current-context.
	Kept *keptcontext.Entry `yaml:"-" json:"-"`
}

// ServiceAccountToken requests tokens for a service account. The requesting credential needs
// the verb create on serviceaccounts/token.
type ServiceAccountToken struct {
	// Credential is the name of the credential that requests the token.
	Credential string `yaml:"credential"`
	// Cluster is the name of the cluster that issues the token.
	Cluster string `yaml:"cluster"`
	// Namespace is the service account's namespace.
	Namespace string `yaml:"namespace"`
	// ServiceAccount is the service account's name.
	ServiceAccount string `yaml:"serviceAccount"`
	// TTL is the token lifetime to request. The API server requires at least 10m, and may issue a
	// token with a different lifetime. Default 1h.
	TTL time.Duration `yaml:"ttl"`
	// Audiences are the token's audiences. Default: the API server's own.
	Audiences []string `yaml:"audiences"`
}

// Impersonation is the Kubernetes user that kuberelay impersonates for the client. The
// cluster's RBAC must allow the credential to impersonate that user.
type Impersonation struct {
	// User is the user name, which is required if any other field is set. If the client has a
	// people section, {person} is replaced with the person's name.
	User string `yaml:"user"`
	// UID is the user's unique ID.
	UID string `yaml:"uid"`
	// Groups are the user's groups.
	Groups []string `yaml:"groups"`
	// GroupsFrom adds the person's own groups. The client must have a people section.
	GroupsFrom *GroupsFrom `yaml:"groupsFrom"`
	// Extra holds extra attributes of the user.
	Extra map[string][]string `yaml:"extra"`
}

// GroupsFrom selects which of a person's groups are passed to the cluster. The groups come from
// an ID token claim, a certificate's organizations, or the user's Unix groups.
type GroupsFrom struct {
	// Claim is the ID token claim that lists the groups. Default groups.
	Claim string `yaml:"claim"`
	// Prefix is a prefix for each group name, such as "corp:". Default none.
	Prefix string `yaml:"prefix"`
	// Allow lists the groups to pass on, without the prefix; * matches any characters. All other
	// groups are dropped. Groups that begin with system: are always dropped. Required.
	Allow []string `yaml:"allow"`
}

// header returns the user without GroupsFrom.
func (i Impersonation) header() header.User {
	return header.User{User: i.User, UID: i.UID, Groups: i.Groups, Extra: i.Extra}
}

// As returns the headers that impersonate the user, without replacing {person}. It returns nil if
// no user is set.
func (i Impersonation) As() (*header.As, error) { return header.NewAs(i.header()) }

// Template returns the template from which each person's user is made.
func (i Impersonation) Template() *header.Template {
	t := &header.Template{User: i.header()}
	if i.GroupsFrom != nil {
		t.GroupPrefix = i.GroupsFrom.Prefix
		t.AllowGroups = i.GroupsFrom.Allow
	}
	return t
}

// ForPeople reports whether the user differs from person to person.
func (i Impersonation) ForPeople() bool {
	return i.GroupsFrom != nil || strings.Contains(i.User, header.PersonMark)
}

// GroupClaim is the claim of ID tokens that has a person's groups.
func (i Impersonation) GroupClaim() string {
	if i.GroupsFrom == nil || i.GroupsFrom.Claim == "" {
		return "groups"
	}
	return i.GroupsFrom.Claim
}

// AllowedImpersonation controls what a client may pass to --as and --as-group. By default, a
// client can impersonate only itself, with a subset of its own groups.
type AllowedImpersonation struct {
	// Users are the users that the client may impersonate. Such a request has only the groups given
	// with --as-group.
	Users []string `yaml:"users"`
	// Groups are the groups that the client may request when it impersonates one of Users.
	Groups []string `yaml:"groups"`
	// Anyone allows every user and group, and leaves the decision to the cluster. Only kuberelay
	// run sets it.
	Anyone bool `yaml:"-" json:"-"`
}

// Equal reports whether both references are configured the same. Kept differs with each load of the configuration.
func (c *KubeconfigRef) Equal(other KubeconfigRef) bool {
	return c.Path == other.Path && c.Context == other.Context
}
