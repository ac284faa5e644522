package auth

import (
	"strings"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/source"
)

// CredentialConfig is one credential: a name and where it comes from. Exactly one of the
// other fields is set.
type CredentialConfig struct {
	// Name is what grants refer to.
	Name string `yaml:"name"`

	// TokenFile holds a bearer token. It is reread when it changes; if it vanishes, the last
	// token lasts at most 60 s.
	TokenFile string `yaml:"tokenFile"`

	// ClientCertificate is a TLS client certificate.
	ClientCertificate *CertificateFiles `yaml:"clientCertificate"`

	// Exec is a client-go credential plugin of client.authentication.k8s.io/v1.
	Exec *ExecConfig `yaml:"exec"`

	// Kubeconfig is the user of a kubeconfig's context, whose cluster is ignored. A user with
	// an auth-provider is refused.
	Kubeconfig *KubeconfigRef `yaml:"kubeconfig"`

	// ServiceAccountToken is a service account's token, requested with another credential
	// through the TokenRequest API (KEP-1205).
	ServiceAccountToken *ServiceAccountToken `yaml:"serviceAccountToken"`

	// Caller is the client's own ID token, which the cluster must accept too: for clusters
	// that allow no impersonation. Only for clients identified by oidc alone.
	Caller bool `yaml:"caller"`
}

// CertificateFiles are a certificate and its key in PEM. Changed files are reread.
type CertificateFiles struct {
	// CertFile is the certificate chain, the client's own first.
	CertFile string `yaml:"certFile"`
	// KeyFile is the certificate's key. Only its owner may read it.
	KeyFile string `yaml:"keyFile"`
}

// ExecConfig runs a credential plugin, without a terminal.
type ExecConfig struct {
	// Command is the program: a path, or a name that is looked up in PATH.
	Command string `yaml:"command"`
	// Args are its arguments.
	Args []string `yaml:"args"`
	// Env is added to the daemon's environment, minus systemd's variables (LISTEN_…,
	// NOTIFY_SOCKET, WATCHDOG_…, CREDENTIALS_DIRECTORY).
	Env map[string]string `yaml:"env"`
	// Timeout bounds one run, after which the plugin and its children are killed. Default 20s.
	Timeout time.Duration `yaml:"timeout"`
}

// KubeconfigRef is a context of a kubeconfig file.
type KubeconfigRef struct {
	// Path is the kubeconfig file.
	Path string `yaml:"path"`
	// Context is the context's name. Default: the file's current-context.
	Context string `yaml:"context"`
}

// ServiceAccountToken is a service account of a cluster, and the credential
// that may create tokens for it (verb create on serviceaccounts/token).
type ServiceAccountToken struct {
	// Credential is the credential that requests the token.
	Credential string `yaml:"credential"`
	// Cluster is the cluster that issues it.
	Cluster string `yaml:"cluster"`
	// Namespace is the service account's namespace.
	Namespace string `yaml:"namespace"`
	// ServiceAccount is the service account's name.
	ServiceAccount string `yaml:"serviceAccount"`
	// TTL is the lifetime to request, at least 10m (the API server's minimum); the server may
	// grant another. Default 1h.
	TTL time.Duration `yaml:"ttl"`
	// Audiences are the token's audiences. Default: the API server's own.
	Audiences []string `yaml:"audiences"`
}

// Impersonation is the user as whom requests are made. The cluster's RBAC must
// allow the credential to impersonate that user.
type Impersonation struct {
	// User is the user name. The other fields need it. With people, {person} stands for the
	// person's name.
	User string `yaml:"user"`
	// UID is the user's unique ID.
	UID string `yaml:"uid"`
	// Groups are the user's groups.
	Groups []string `yaml:"groups"`
	// GroupsFrom adds groups that the person has elsewhere. Only with people.
	GroupsFrom *GroupsFrom `yaml:"groupsFrom"`
	// Extra are further attributes of the user.
	Extra map[string][]string `yaml:"extra"`
}

// GroupsFrom says which of a person's groups count at the cluster: those in an ID token's
// claim, a certificate's organizations, or a process's Unix groups.
type GroupsFrom struct {
	// Claim is the ID token's. Default groups.
	Claim string `yaml:"claim"`
	// Prefix goes before each group's name, such as "corp:". Default none.
	Prefix string `yaml:"prefix"`
	// Allow lists the groups by their names without prefix; * stands for any characters.
	// Others are left out, and system: groups always. Required.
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
		t.GroupPrefix, t.AllowGroups = i.GroupsFrom.Prefix, i.GroupsFrom.Allow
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

// AllowedImpersonation is what a client itself may ask for with --as and
// --as-group. Default: nothing but itself with fewer of its own groups.
type AllowedImpersonation struct {
	// Users are those that the client may ask to be. It then has only the groups that it asks
	// for.
	Users []string `yaml:"users"`
	// Groups are those that it may ask for as one of Users.
	Groups []string `yaml:"groups"`
	// Anyone allows every user and group, and leaves the decision to the cluster. Only kuberelay
	// run sets it.
	Anyone bool `yaml:"-" json:"-"`
}

// Load reads the file again and returns client-go's configuration for the context, as
// [source.Kubeconfig.Load] does.
func (c *KubeconfigRef) Load() (*rest.Config, error) { return source.Kubeconfig(*c).Load() }
