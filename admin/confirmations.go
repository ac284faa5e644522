package admin

// Hosts is what an operator's decision has done on the hosts that gossip.
type Hosts struct {
	// Applied are the hosts that have confirmed it, the one that was asked first.
	Applied []HostEffect `json:"applied"`
	// Silent are the hosts that have not answered in time, by name or by their configured
	// address. Each applies the decision when it learns of it.
	Silent []string `json:"silent,omitempty"`
}

// HostEffect is what a decision has done on one host.
type HostEffect struct {
	Host    string `json:"host"`
	Unknown bool   `json:"unknown,omitempty"` // its configuration does not have the client or the upstream
	Ended   int    `json:"ended"`             // requests and streams that were ended, or moved to another upstream
	Open    int    `json:"open,omitempty"`    // those that stay at a drained upstream until they end
	Used    bool   `json:"used,omitempty"`    // the client has called lately, or the drained upstream still gets requests

	Unsaved  bool `json:"unsaved,omitempty"`  // it could not write the decision to its state file
	Mistimed bool `json:"mistimed,omitempty"` // the decision has no effect there, because of a wrong clock

	Similar string `json:"similar,omitempty"` // as in [Revoked]
}
