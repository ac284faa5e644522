package identify

import "time"

// Method is an authentication method that a listener accepts.
type Method string

// The methods.
const (
	// UID is the user ID of the peer's process. On a Unix socket it comes from SO_PEERCRED. On a
	// loopback TCP connection it is the owner of the socket at the other end.
	UID Method = "uid"
	// Bearer is a token: a configured one, or one that this process has minted.
	Bearer Method = "bearer"
	// Certificate is a TLS client certificate of the listener's own CA.
	Certificate Method = "certificate"
	// OIDC is an OpenID Connect ID token.
	OIDC Method = "oidc"
)

// Methods are all methods, in the order of their documentation.
func Methods() []Method { return []Method{UID, Bearer, Certificate, OIDC} }

// Client is a client's name and its matches. Any one of the matches authenticates the client.
type Client struct {
	Name  string
	Match []Match
	// People says how each person is named if the client has many people. It is nil if the client is one
	// person or program.
	People *People
	// FallThrough limits the client to its Purposes: see [Directory.For].
	FallThrough bool
	// Purposes are the names of the clusters for which the client has a grant, and [Approving].
	Purposes []string
	// PassesGroups says whether a grant passes people's groups on to a cluster. Only then does
	// [Directory.For] look up the names of a Unix user's groups, which can be slow. If it is nil,
	// [Directory.Identify] looks them up for every person.
	PassesGroups *bool
}

// People controls how each person is named when a client matches many people.
type People struct {
	// Claim is the ID token claim that contains the person's name. Use dots for nested claims. For
	// email, email_verified must be true, unless the issuer's managedClaims include email. People
	// who authenticate with a certificate or as a Unix user are named by their common name or user
	// name. Default sub.
	Claim string `yaml:"claim"`

	// Prefix is a prefix for each person's name, such as "corp:". Default none.
	Prefix string `yaml:"prefix"`
}

// Match is one way for a client to authenticate. Set exactly one of UID, UnixUser, UnixGroup,
// TokenSHA256, Certificate and OIDC.
type Match struct {
	// UID matches local processes by numeric user ID. Root can only be matched this way, as 0.
	UID *uint32 `yaml:"uid"`

	// UnixUser matches local processes by user name. The name is resolved when the configuration
	// loads and every 30 s, using /etc/passwd and getent(1), so SSSD and LDAP work. Digits are a name
	// too: for a user ID, use UID. An unknown name matches nobody. If a name stops resolving, its
	// last uid still matches for five minutes, unless that uid is given to another user.
	UnixUser string `yaml:"unixUser"`

	// UnixGroup matches local processes whose user is in this group. The name is resolved like
	// UnixUser, and compared by group ID. A user's groups are looked up with id(1) on the first
	// request and every 30 s. If lookups fail, the last result is used for five minutes. A group that
	// is removed from /etc/group stops matching at the next lookup. Root never matches.
	UnixGroup string `yaml:"unixGroup"`

	// TokenSHA256 matches a bearer token by its SHA-256 hash in lowercase hex, as printed by
	// kuberelay token.
	TokenSHA256 string `yaml:"tokenSHA256"`

	// Expires is when the token in TokenSHA256 expires, in RFC 3339 format. Default never.
	Expires time.Time `yaml:"expires"`

	// Certificate matches a TLS client certificate (mTLS) signed by the listener's client CA.
	Certificate *CertificateMatch `yaml:"certificate"`

	// OIDC matches an OpenID Connect ID token.
	OIDC *OIDCMatch `yaml:"oidc"`
}

// CertificateMatch matches a certificate that the listener's client CA has signed for client
// authentication. Set exactly one field.
type CertificateMatch struct {
	// CommonName is the subject's common name.
	CommonName string `yaml:"commonName"`

	// Organization is one of the subject's organizations, which Kubernetes treats as groups.
	Organization string `yaml:"organization"`
}

// OIDCMatch matches an ID token by its issuer, audience and claims. Set at least one of Value,
// Claims and Patterns. A token must satisfy all of them.
type OIDCMatch struct {
	// Issuer is the name of an entry in issuers, or the URL in the token's iss claim.
	Issuer string `yaml:"issuer"`

	// CAFile is the path to the issuer's CA certificates, in PEM format. It applies only if Issuer
	// is a URL. Default: the system trust store.
	CAFile string `yaml:"caFile"`

	// Audience is kuberelay's client ID at the issuer, which the token's aud claim must contain.
	// Default: the named issuer's audience.
	Audience string `yaml:"audience"`

	// Claim is the claim that Value is compared with. Default sub.
	Claim string `yaml:"claim"`

	// Value is the required value of Claim. If the claim is a list, it must contain the value.
	Value string `yaml:"value"`

	// Claims maps claim names to required values. If a claim is a list, it must contain the value.
	// Use dots for nested claims, as in realm_access.roles. For email, email_verified must be true,
	// unless the issuer's managedClaims include email.
	Claims *ClaimValues `yaml:"claims" json:",omitempty"`

	// Patterns works like Claims, but * in a value matches any characters, including slashes and
	// colons.
	Patterns *ClaimValues `yaml:"patterns" json:",omitempty"`

	// List allows the claims to be lists of strings. A claim whose name ends in groups, roles or
	// memberOf can always be a list. The claims sub and email never can.
	List bool `yaml:"list"`

	// Refused makes the match admit nobody, and keeps its tokens from the clients that it takes
	// precedence over. It is set if the file has an empty value that would widen the match.
	Refused bool `yaml:"-" json:"-"`
}

// ClaimValues are values by the names of claims. [OIDCMatch] has pointers to them, so that
// it can be compared with ==.
type ClaimValues map[string]string

// IssuerConfig is an OpenID Connect (OIDC) issuer for single sign-on. Its settings apply to
// every match that refers to it. Several entries can have the same URL.
type IssuerConfig struct {
	// Name is the name by which matches refer to the issuer.
	Name string `yaml:"name"`

	// URL is the issuer's https address, as in the iss claim of its tokens, including any
	// trailing slash.
	URL string `yaml:"url"`

	// CAFile is the path to the issuer's CA certificates, in PEM format. Default: the system trust
	// store.
	CAFile string `yaml:"caFile"`

	// Audience is kuberelay's client ID at the issuer, which a token's aud claim must contain.
	Audience string `yaml:"audience"`

	// AuthorizedParties lists other applications (the azp claim) whose tokens for this audience are
	// accepted; * matches any characters. Each of them can use kuberelay as anyone who logs in to
	// it. Default: azp must be absent or equal to the audience.
	AuthorizedParties []string `yaml:"authorizedParties"`

	// ManagedClaims lists claims that are unique to each person, and that only the issuer's
	// administrators can set. If you list email, tokens need no email_verified claim. Claims that
	// users can usually change, such as preferred_username, must be listed before you can
	// authenticate people by them.
	ManagedClaims []string `yaml:"managedClaims"`

	// AnyTokenType accepts JWTs other than ID tokens, such as access tokens (typ at+jwt) and tokens
	// without a sub claim. Default false.
	AnyTokenType bool `yaml:"anyTokenType"`
}
