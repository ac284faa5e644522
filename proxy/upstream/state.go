package upstream

// Ready is an API server that is READY.
type Ready struct {
	*Upstream
	// Restarts changes whenever the server may have restarted.
	Restarts int
}

// Outage explains why none of a cluster's upstreams can be used.
type Outage struct {
	// States lists the upstreams' health states and their reasons, for clients.
	States string
	// NamesCause is true if States has the cause of the request's own error, so that the error would add nothing.
	NamesCause bool
	// Hosts is true if messages call the upstreams kuberelay hosts, and false if they call them API servers.
	Hosts bool
	// Wait is true if holding a request may help.
	Wait bool
	// Retry is true if the client should try again soon.
	Retry bool
}
