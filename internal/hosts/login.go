package hosts

// The paths with which kuberelay login URL builds a person's kubeconfig. The responses are only data: they
// name no command and no file. A shared name is used only if the same CA has signed its certificate.
const (
	// LoginPath serves [Logins] without authentication, on listeners that accept ID tokens.
	LoginPath = "/kuberelay/v1/login"
	// ClustersPath serves [Clusters] to authenticated clients, on the same listeners.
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
	// Authority is the PEM CA bundle that verifies the issuer. If it is empty, the system's CAs are used.
	Authority []byte `json:"certificateAuthorityData,omitempty"`
}

// Clusters lists the clusters for which a client has a grant, or can request access.
type Clusters struct {
	Clusters []Cluster `json:"clusters"`
}

// Cluster says how a cluster is reached at the host that was asked.
type Cluster struct {
	Name string `json:"name"`
	// Port is the port of the cluster's own listener, or 0 if the responding listener serves the cluster.
	Port int `json:"port,omitempty"`
	// Prefixed says that the cluster's paths begin with /clusters/NAME.
	Prefixed bool `json:"prefixed,omitempty"`
	// Unsafe says that a client that drops that prefix would reach another cluster.
	Unsafe bool `json:"unsafe,omitempty"`
	// AlsoHere is true if the responding listener has no default cluster, so that clients that cannot reach
	// Port can safely use it instead.
	AlsoHere bool `json:"alsoHere,omitempty"`
	// SharedURL is the URL of the cluster's listener under the [SharedName], if there is one.
	SharedURL string `json:"sharedURL,omitempty"`
	// Hosts are the URLs of that listener at all hosts, for kuberelay proxy.
	Hosts []string `json:"hosts,omitempty"`
}
