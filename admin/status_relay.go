package admin

import "time"

// RelayStatus is this host's relay. The routes through peers that it uses are among the
// upstreams: see [UpstreamStatus.Through].
type RelayStatus struct {
	Address     string            `json:"address"`         // the bound address
	Error       string            `json:"error,omitempty"` // why it does not listen; it keeps trying
	Expires     time.Time         `json:"expires"`         // when its certificate expires
	Connections int               `json:"connections"`     // how many connections peers have through this host
	Peers       []RelayPeerStatus `json:"peers"`           // the live peers that have a relay
}

// RelayPeerStatus is a peer's relay, as of this host's last check.
type RelayPeerStatus struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Error   string `json:"error,omitempty"` // why this host could not relay through the peer
}
