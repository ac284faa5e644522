package admin

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// maxClients bounds the status document: there may be tens of thousands of
// clients, most of them idle.
const maxClients = 1000

// ConfigStatus is the current configuration, and the result of the last attempt
// to replace it.
type ConfigStatus struct {
	File       string        `json:"file"`
	Hash       string        `json:"hash,omitempty"`       // the hash of the sections that must be equal on all hosts
	FileHash   string        `json:"fileHash,omitempty"`   // SHA-256 of the current file, in hex
	LoadedAt   time.Time     `json:"loadedAt,omitzero"`    // when the current file was loaded
	LastReload *ReloadStatus `json:"lastReload,omitempty"` // absent before the first reload
	// ChangedAt is when a reload last changed Hash. Before the first, it is the file's time.
	ChangedAt time.Time `json:"changedAt,omitzero"`
	// FileVersions are the last 20 versions of the file and of the gossip keys' files that this process has loaded,
	// the oldest first.
	FileVersions []FileVersion `json:"fileVersions,omitempty"`
	// HostFile is the path of host.yaml, if there is one.
	HostFile string `json:"hostFile,omitempty"`
	// NeedRestart are the fields whose change takes effect at the next restart.
	NeedRestart []string `json:"needRestart,omitempty"`
	// Unsafe are the first 20 settings for which kuberelay check fails, although the file is in effect.
	Unsafe []string `json:"unsafe,omitempty"`
	// KeptContexts are the kubeconfigs whose current context is not the one in use.
	KeptContexts []KeptContext `json:"keptContexts,omitempty"`
}

// FileVersion is one content of a file.
type FileVersion struct {
	KeyFile  string    `json:"keyFile,omitempty"` // the path of a gossip key's file; absent for the configuration file
	FileHash string    `json:"fileHash"`          // SHA-256 of the file, in hex
	LoadedAt time.Time `json:"loadedAt"`          // when it replaced the previous version
}

// KeptContext is a kubeconfig that the configuration names without a context, and whose current context has changed.
type KeptContext struct {
	Kubeconfig string `json:"kubeconfig"` // its path
	Context    string `json:"context"`    // the one in use
	Current    string `json:"current"`    // the file's current-context; "" if it has none
}

// ReloadStatus is the result of an attempt to reload the configuration file.
type ReloadStatus struct {
	At    time.Time `json:"at,omitzero"`
	OK    bool      `json:"ok"`
	Error string    `json:"error,omitempty"` // one problem on each line

	// NeedsRestart is true if only a restart applies the rejected file. It is absent after a success.
	NeedsRestart *bool `json:"needsRestart,omitempty"`
}

// OnlyByRestart reports whether the reload was rejected because only a restart applies the file. r may be nil.
func (r *ReloadStatus) OnlyByRestart() bool {
	return r != nil && r.NeedsRestart != nil && *r.NeedsRestart
}

// ClientStatus is one configured client.
type ClientStatus struct {
	Name         string    `json:"name"`
	InFlight     int64     `json:"inFlight"` // requests in flight, excluding streams
	Watches      int64     `json:"watches"`
	Upgrades     int64     `json:"upgrades"`
	Requests     uint64    `json:"requests"` // since the process started
	Revoked      bool      `json:"revoked,omitempty"`
	RevokedUntil time.Time `json:"revokedUntil,omitzero"` // absent if the revocation lasts until it is lifted
	LastSeen     time.Time `json:"lastSeen,omitzero"`
	// Covers lists the credentials that the revocation of this name has recorded, separated by spaces. A token
	// appears as its fingerprint in the audit log.
	Covers string `json:"covers,omitempty"`
	// RevokedAs is the revoked name that refuses this client, if its own name is not revoked.
	RevokedAs string `json:"revokedAs,omitempty"`
	// Owner is the client of a revoked certificate or token, if the host that revoked it knew that.
	Owner string `json:"owner,omitempty"`
}

// CredentialStatus is one configured credential, or that of a kubeconfig, without its secret.
type CredentialStatus struct {
	Name      string    `json:"name"`
	ExpiresAt time.Time `json:"expiresAt,omitzero"` // absent if it never expires, or if that is unknown
	Error     string    `json:"error,omitempty"`    // why it cannot be obtained or renewed, or is not accepted
	Cause     string    `json:"cause,omitempty"`    // the kind of error, such as credential-refused
	Cluster   string    `json:"cluster,omitempty"`  // the cluster whose kubeconfig has it; absent for a configured credential
	Refused   bool      `json:"refused,omitempty"`  // a cluster refuses clients' requests with it; Error names the clusters
	FromFile  bool      `json:"fromFile,omitempty"` // it expires, and kuberelay does not renew it

	// Problem is the beginning of Error, without the effect. Only the credential of a kubeconfig has it.
	Problem string `json:"problem,omitempty"`

	// Unavailable is true while it is expired, unreadable or unobtainable.
	Unavailable bool `json:"unavailable,omitempty"`

	FileError     string `json:"fileError,omitempty"`     // why the next start would reject its files or its plugin
	PreventsStart bool   `json:"preventsStart,omitempty"` // the next start would fail because of that
}

// DecisionsStatus says how many decisions the hosts store.
type DecisionsStatus struct {
	Active int `json:"active"` // those in effect
	Limit  int `json:"limit"`  // further ones do not reach other hosts
}

// NearLimit reports whether the active decisions have reached 80% of their limit.
func (d DecisionsStatus) NearLimit() bool { return d.Limit > 0 && 5*d.Active >= 4*d.Limit }

// AuditStatus is whether audit events can be written.
type AuditStatus struct {
	Blocks      bool   `json:"blocks"`                // requests that change something are refused while events cannot be written
	BlocksReads bool   `json:"blocksReads,omitempty"` // all other requests are refused then, too
	Error       string `json:"error,omitempty"`       // why the last event was not written
}

// tidyServe is the part of tidy that concerns kuberelay serve.
func (s Status) tidyServe() Status {
	if s.Config != nil {
		c := *s.Config
		c.LoadedAt = c.LoadedAt.UTC()
		c.ChangedAt = c.ChangedAt.UTC()
		if c.LastReload != nil {
			r := *c.LastReload
			r.At = r.At.UTC()
			c.LastReload = &r
		}
		s.Config = &c
	}
	s.ClientsTotal = max(s.ClientsTotal, len(s.Clients))
	s.Clients = append([]ClientStatus{}, s.Clients...)
	slices.SortStableFunc(s.Clients, byUsage)
	if len(s.Clients) > maxClients {
		revoked := slices.DeleteFunc(s.Clients[maxClients:], func(c ClientStatus) bool { return !c.Revoked })
		s.Clients = s.Clients[:maxClients+len(revoked)]
	}
	s.Expiring = s.Expiring[:min(len(s.Expiring), maxClients)]
	for i := range s.Clients {
		c := &s.Clients[i]
		c.RevokedUntil = c.RevokedUntil.UTC()
		c.LastSeen = c.LastSeen.UTC()
	}
	s.Grants = tidyGrants(s.Grants)
	s.SuspendedGrants = tidyGrants(s.SuspendedGrants)
	s.Credentials = append([]CredentialStatus{}, s.Credentials...)
	for i := range s.Credentials {
		s.Credentials[i].ExpiresAt = s.Credentials[i].ExpiresAt.UTC()
	}
	return s
}

// tidyGrants returns a copy that is not nil, with the times in UTC.
func tidyGrants(grants []GrantStatus) []GrantStatus {
	grants = append([]GrantStatus{}, grants...)
	for i := range grants {
		grants[i].Since = grants[i].Since.UTC()
		grants[i].Until = grants[i].Until.UTC()
	}
	return grants
}

// byUsage orders clients: those with something in flight first, then revoked
// ones, then the others, most recently seen first.
func byUsage(a, b ClientStatus) int {
	return cmp.Or(
		cmp.Compare(a.rank(), b.rank()),
		b.LastSeen.Compare(a.LastSeen),
		strings.Compare(a.Name, b.Name),
	)
}

func (c *ClientStatus) rank() int {
	switch {
	case c.InFlight+c.Watches+c.Upgrades > 0:
		return 0
	case c.Revoked:
		return 1
	}
	return 2
}
