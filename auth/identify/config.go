package identify

import "time"

// Method is a kind of evidence that a listener accepts.
type Method string

// The methods.
const (
	// UID is the user ID of the peer's process: on a Unix socket SO_PEERCRED's,
	// on a loopback TCP connection that of the socket at the other end.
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

// Client is a client's name, and the matches by any one of which it is recognised.
type Client struct {
	Name  string
	Match []Match
	// People names the people of a client that is many; nil: it is one person or program.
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

// People names each person of a client that is many people.
type People struct {
	// Claim is the ID token's claim with the person's name; dots lead into nested claims.
	// Default sub. With email, email_verified must be true, unless the issuer's managedClaims
	// list email. A certificate names the person by its common name, and a process by its
	// user's name.
	Claim string `yaml:"claim"`

	// Prefix goes before each name, such as "corp:". Default none.
	Prefix string `yaml:"prefix"`
}

// Match is one way to recognise a client. Exactly one of UID, UnixUser, UnixGroup,
// TokenSHA256, Certificate and OIDC is set.
type Match struct {
	// UID is the numeric user ID of the client's processes. 0 (root) must be
	// configured by number.
	UID *uint32 `yaml:"uid"`

	// UnixUser is the user of the client's processes. It is looked up at loading and every 30
	// s, in /etc/passwd and with getent(1), which knows SSSD and LDAP. An unknown name
	// identifies nobody; a vanished one keeps its uid for five minutes, unless another user
	// gets it.
	UnixUser string `yaml:"unixUser"`

	// UnixGroup is a group of the users of the client's processes. It is looked up like
	// UnixUser, and matched by its ID. A user's groups are looked up at the first request and
	// every 30 s, with id(1). While that fails, the last result counts for five minutes. Root
	// never matches.
	UnixGroup string `yaml:"unixGroup"`

	// TokenSHA256 is the lower-case hex SHA-256 of a bearer token's bytes, as
	// kuberelay token prints it.
	TokenSHA256 string `yaml:"tokenSHA256"`

	// Expires is when TokenSHA256 stops matching, in RFC 3339. Default never.
	Expires time.Time `yaml:"expires"`

	// Certificate is a client certificate of the listener's own CA.
	Certificate *CertificateMatch `yaml:"certificate"`

	// OIDC is an OpenID Connect ID token.
	OIDC *OIDCMatch `yaml:"oidc"`
}

// CertificateMatch recognises a client certificate signed by the listener's CA for client
// authentication. Exactly one field is set.
type CertificateMatch struct {
	// CommonName is the subject's common name.
	CommonName string `yaml:"commonName"`

	// Organization is one of the subject's organizations, Kubernetes' groups.
	Organization string `yaml:"organization"`
}

// OIDCMatch recognises an ID token by its issuer, audience and claims. Everything in
// Value, Claims and Patterns must hold, and at least one of them is set.
type OIDCMatch struct {
	// Issuer is the name of a configured issuer, or a URL as in the token's iss claim.
	Issuer string `yaml:"issuer"`

	// CAFile holds the PEM certificates that verify the issuer's. Only for an issuer given by
	// URL. Default: the system's.
	CAFile string `yaml:"caFile"`

	// Audience is what the token's aud claim must contain: kuberelay's client
	// ID at the issuer. Default: that of the named issuer.
	Audience string `yaml:"audience"`

	// Claim is the claim that Value is compared with. Default sub.
	Claim string `yaml:"claim"`

	// Value is what the claim must equal or, as a list, contain.
	Value string `yaml:"value"`

	// Claims are claims by name, each with what it must equal or, as a list, contain. Dots
	// lead into nested claims: realm_access.roles. With email, email_verified must be true,
	// unless the issuer's managedClaims list email.
	Claims *ClaimValues `yaml:"claims" json:",omitempty"`

	// Patterns are like Claims, but * in a value stands for any characters, slashes and
	// colons included.
	Patterns *ClaimValues `yaml:"patterns" json:",omitempty"`

	// List says that the claims may be lists of strings. Claims whose names end in
	// groups, roles or memberOf always may; sub and email never.
	List bool `yaml:"list"`
}

// ClaimValues are values by the names of claims. [OIDCMatch] has pointers to them, so that
// it can be compared with ==.
type ClaimValues map[string]string

// IssuerConfig is an OpenID Connect issuer, with the settings of the matches that name it.
// Several may have the same URL.
type IssuerConfig struct {
	// Name is how matches refer to the issuer.
	Name string `yaml:"name"`

	// URL is the issuer's URL (https) as in its tokens' iss claim, with or without a final
	// slash.
	URL string `yaml:"url"`

	// CAFile holds the PEM certificates that verify the issuer's. Default: the system's.
	CAFile string `yaml:"caFile"`

	// Audience is what a token's aud claim must contain: kuberelay's client ID at the
	// issuer.
	Audience string `yaml:"audience"`

	// AuthorizedParties are other applications (the azp claim) whose tokens for the audience
	// are accepted; * matches any characters. Each can call as everybody who logs in to it.
	// Default: azp must be absent, or the audience.
	AuthorizedParties []string `yaml:"authorizedParties"`

	// ManagedClaims are claims that only the issuer's administrators can set, and that no two
	// persons share. With email among them, a token needs no email_verified claim. User-chosen
	// claims, such as preferred_username, identify nobody unless listed.
	ManagedClaims []string `yaml:"managedClaims"`

	// AnyTokenType accepts JWTs besides ID tokens: with another typ, such as access tokens'
	// at+jwt, or without a sub claim. Default false.
	AnyTokenType bool `yaml:"anyTokenType"`
}
