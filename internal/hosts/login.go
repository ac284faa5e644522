package hosts

// The paths with which kuberelay login URL builds a person's kubeconfig. The answers are only data:
// they name no command and no file. A shared name is used only if the same authority vouches for it.
const (
	// LoginPath answers an anonymous GET with [Logins], at a listener that identifies by ID token.
	LoginPath = "/kuberelay/v1/login"
	// ClustersPath answers a GET of an identified client with [Clusters], at the same listeners.
	ClustersPath = "/kuberelay/v1/clusters"
)

// Logins says where a listener's people log in.
type Logins struct {
	Logins []Login `json:"logins"`
}

// Login is one client ID at one OpenID Connect issuer.
type Login struct {
	Issuer   string   `json:"issuer"`
	ClientID string   `json:"clientID"`
	Scopes   []string `json:"scopes,omitempty"`
	// Authority has the PEM certificates that verify the issuer's; empty: the system's.
	Authority []byte `json:"certificateAuthorityData,omitempty"`
}

// Clusters are those for which a client has a grant, permanent or on request.
type Clusters struct {
	Clusters []Cluster `json:"clusters"`
}

// Cluster says how a cluster is reached at the host that was asked.
type Cluster struct {
	Name string `json:"name"`
	// Port is that of the cluster's own listener; 0: the listener that was asked serves it.
	Port int `json:"port,omitempty"`
	// Prefixed says that the cluster's paths begin with /clusters/NAME.
	Prefixed bool `json:"prefixed,omitempty"`
	// Unsafe says that a client that drops that prefix would reach another cluster.
	Unsafe bool `json:"unsafe,omitempty"`
	// AlsoHere says that the listener that was asked has no cluster of its own, so that it can
	// safely serve this one to those who cannot reach Port.
	AlsoHere bool `json:"alsoHere,omitempty"`
	// SharedURL is that of the cluster's listener under the name of all hosts; "": there is none.
	SharedURL string `json:"sharedURL,omitempty"`
	// Hosts are the URLs of that listener at all hosts, for kuberelay proxy.
	Hosts []string `json:"hosts,omitempty"`
}
