// Package route names the way to an API server through a peer, as the balancer, logs,
// metrics and the status show it.
package route

import "strings"

// Neither a host:port nor a peer's name has a space.
const separator = " through "

// ID is the upstream ID of the route to a server (host:port) through a peer.
func ID(server, peer string) string { return server + separator + peer }

// Split takes an upstream's ID apart. peer is "" for a direct route.
func Split(id string) (server, peer string) {
	server, peer, _ = strings.Cut(id, separator)
	return server, peer
}
